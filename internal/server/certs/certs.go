// Package certs owns the TLS certificate in use. An unusable file never replaces it.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/problem"
	"geodns/internal/config"
)

// maxPEM is the maximum size of a certificate or key file, in bytes.
const maxPEM = 1 << 20

// renewal is how long before expiry a certificate triggers a warning. Automatic renewal should have
// replaced the certificate by then.
const renewal = 7 * 24 * time.Hour

// Current holds the current TLS certificate and the last reload error.
type Current struct {
	current atomic.Pointer[tls.Certificate] // nil if TLS is off
	refused atomic.Pointer[string]
	uses    atomic.Pointer[config.TLS] // stored before current
}

// Load reads the configured certificate and key. It returns nil if no listener
// uses them. Errors have type config.Errors.
func Load(cfg *config.Config) (*tls.Certificate, error) {
	c := &cfg.TLS
	if !c.InUse() {
		return nil, nil
	}
	chain, err := readPEM(nil, c.Certificate, "CERTIFICATE",
		"the server's certificate in PEM format, followed by any intermediate certificates")
	if err != nil {
		return nil, err
	}
	key, err := readPEM(&cfg.Fleet, c.Key, "PRIVATE KEY", "an unencrypted private key in PEM format")
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(chain)
	if _, err := x509.ParseCertificate(block.Bytes); err != nil {
		return nil, fileError(c.Certificate, "cannot parse the first certificate: %v; use a PEM file that starts with the server's certificate", err)
	}
	cert, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fileError(c.Key, "private key does not match the certificate in %s: %s; "+
			"use the key that the certificate was issued for, and update both files at the same time",
			c.Certificate, strings.TrimPrefix(err.Error(), "tls: "))
	}
	return &cert, nil
}

func fileError(file, format string, args ...any) error {
	return config.Errors{{File: file, Message: fmt.Sprintf(format, args...)}}
}

// readPEM returns a file's PEM blocks of the given kind. The last argument describes the expected
// contents in errors. fleet opens a sealed file, and is nil for a public one.
func readPEM(fleet *config.Fleet, file, kind, what string) ([]byte, error) {
	fail := func(format string, args ...any) ([]byte, error) {
		return nil, fileError(file, "%s; it must contain %s", fmt.Sprintf(format, args...), what)
	}
	f, err := os.Open(file)
	if err != nil {
		return fail("cannot read file: %v", errors.Unwrap(err))
	}
	defer f.Close()
	rest, err := io.ReadAll(io.LimitReader(f, maxPEM+1))
	switch {
	case err != nil:
		return fail("cannot read file: %v", err)
	case len(rest) > maxPEM:
		return fail("file exceeds %d bytes", maxPEM)
	}
	if fleet != nil {
		if rest, err = fleet.Unseal(rest); err != nil {
			return nil, fileError(file, "the file %v", err)
		}
	}
	var out []byte
	seen := ""
	for block, rest := pem.Decode(bulkinput.Decode(rest)); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case strings.Contains(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != "":
			seen = "an encrypted key"
		case block.Type == kind || strings.HasSuffix(block.Type, " "+kind):
			out = append(out, pem.EncodeToMemory(block)...)
		default:
			seen = fmt.Sprintf("a block of type %.40q", block.Type)
		}
	}
	switch {
	case out != nil:
		return out, nil
	case seen != "":
		return fail("file contains only %s", seen)
	}
	return fail("file contains no PEM data")
}

// Validity returns a warning if a certificate is expired, not yet valid or about to expire.
func Validity(cfg config.TLS, cert *tls.Certificate, now time.Time) string {
	if cert == nil {
		return ""
	}
	return describeValidity(cfg, cert, now).String()
}

func describeValidity(cfg config.TLS, cert *tls.Certificate, now time.Time) (p problem.Problem) {
	var effects []string
	if len(cfg.Listen) > 0 {
		effects = append(effects, "secondaries that verify it cannot transfer zones")
	}
	if cfg.ForAPI {
		effects = append(effects, "remote commands to api.listen fail")
	}
	effect := ": " + strings.Join(effects, ", and ")
	switch leaf := cert.Leaf; {
	case now.After(leaf.NotAfter):
		p.Text = "the certificate expired at " + leaf.NotAfter.UTC().Format(time.RFC3339) + effect
		return p.Advise("renew it and run", "geodns reload")
	case now.Before(leaf.NotBefore):
		p.Text = "the certificate is not valid before " + leaf.NotBefore.UTC().Format(time.RFC3339) + effect
		p.Remedy = "check this machine's clock, or wait"
	case now.After(leaf.NotAfter.Add(-renewal)):
		p.Text = "the certificate expires at " + leaf.NotAfter.UTC().Format(time.RFC3339)
		return p.Advise("renew it and run", "geodns reload")
	}
	return p
}

// Open loads the certificate at startup.
func (c *Current) Open(cfg *config.Config, log *slog.Logger) error {
	cert, err := Load(cfg)
	if err != nil {
		return err
	}
	logValidity(log, cfg.TLS, cert)
	c.uses.Store(new(cfg.TLS))
	c.current.Store(cert)
	return nil
}

// Get returns the certificate in use, or nil if TLS is off.
func (c *Current) Get() *tls.Certificate { return c.current.Load() }

// logValidity logs and returns a certificate's warnings.
func logValidity(log *slog.Logger, cfg config.TLS, cert *tls.Certificate) (texts []string) {
	if text := Validity(cfg, cert, time.Now()); text != "" {
		texts = []string{config.Error{File: cfg.Certificate, Message: text}.Error()}
		log.Warn("TLS certificate or key warning", "event", "tls-warning", "warning", texts[0])
	}
	return texts
}

// Problems lists refused files, and a certificate that is not valid now.
func (c *Current) Problems() (list []problem.Problem) {
	cert := c.current.Load()
	if cert == nil {
		return nil
	}
	cfg := *c.uses.Load()
	onlyForAPI := len(cfg.Listen) == 0 // DNS does not depend on the API
	if text := c.refused.Load(); text != nil {
		p := problem.Problem{Code: problem.TLSReloadFailed, Text: *text, StaysReady: onlyForAPI}
		list = append(list, p.Advise("correct the files, then run", "geodns reload"))
	}
	if now := time.Now(); now.After(cert.Leaf.NotAfter) || now.Before(cert.Leaf.NotBefore) {
		p := describeValidity(cfg, cert, now)
		p.Code, p.Text, p.StaysReady = problem.TLSInvalid, "TLS: "+p.Text, onlyForAPI
		list = append(list, p)
	}
	return list
}
