// Package trust holds the system's CA certificates for the server's TLS clients.
//
// crypto/x509 reads them once in a process, and cannot read them again (go.dev/issue/41888). This package reads
// the same files, on first use and after each Reload. Every TLS client in the server must take its roots from
// here for each new connection.
package trust

import (
	"cmp"
	"crypto/x509"
	"errors"
	"runtime"
	"sync"
)

const (
	// UnknownCA is the text of x509.UnknownAuthorityError without its details, which can be long.
	UnknownCA = "certificate signed by unknown authority"
	// Remedy is the advice for a certificate from a CA that the system does not have.
	Remedy = "install the CA on this machine, then run geodns reload"
)

// IsUnknownCA reports whether err means that no trusted CA has issued a certificate.
func IsUnknownCA(err error) bool { return errors.As(err, new(x509.UnknownAuthorityError)) }

// system is global, like the files and the environment that it mirrors.
var system store

// Roots returns the system's CAs, which the caller must not modify. The pointer changes only if the CAs do.
// It returns nil on macOS and Windows, so that crypto/x509 uses the platform's verifier.
func Roots() *x509.CertPool {
	if runtime.GOOS != "linux" {
		return nil
	}
	return system.roots()
}

// Reload reads the system's CAs again if they are in use, and reports whether they have changed. After an
// error, the previous CAs stay in use.
func Reload() (changed bool, err error) { return system.reload() }

// store holds the last good CAs.
type store struct {
	mu   sync.Mutex
	pool *x509.CertPool // nil until the first use
	// complete is false if a file or directory could not be read for pool.
	complete bool
}

func (s *store) roots() *x509.CertPool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pool == nil {
		pool, err := read()
		s.pool = pool
		s.complete = err == nil
	}
	return s.pool
}

func (s *store) reload() (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pool == nil {
		return false, nil
	}
	pool, err := read()
	if isEmpty(pool) && !isEmpty(s.pool) {
		return false, cmp.Or(err, errNoCertificate)
	}
	// A source that has never been readable must not block changes to the other sources.
	if err != nil && s.complete && !isEmpty(s.pool) {
		return false, err
	}
	s.complete = err == nil
	if pool.Equal(s.pool) {
		return false, nil
	}
	s.pool = pool
	return true, nil
}

func isEmpty(pool *x509.CertPool) bool { return pool.Equal(x509.NewCertPool()) }
