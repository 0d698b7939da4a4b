package trust

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// These are the places that crypto/x509 reads on Linux: the first bundle that can be read, and all directories.
var (
	bundles = []string{
		"/etc/ssl/certs/ca-certificates.crt",
		"/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem",
		"/etc/pki/tls/cacert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
		"/etc/ssl/cert.pem",
	}
	directories = []string{"/etc/ssl/certs", "/etc/pki/tls/certs"}
)

// read returns the CAs that it can read, and the first error. SSL_CERT_FILE replaces the bundles, and
// SSL_CERT_DIR replaces the directories.
func read() (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	err := addBundle(pool)
	dirs := directories
	if list := os.Getenv("SSL_CERT_DIR"); list != "" {
		dirs = strings.Split(list, ":")
	}
	for _, dir := range dirs {
		err = cmp.Or(err, unlessMissing(addDirectory(pool, dir)))
	}
	return pool, err
}

func addBundle(pool *x509.CertPool) (first error) {
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		return addFile(pool, file)
	}
	for _, file := range bundles {
		err := addFile(pool, file)
		if wasRead := err == nil || errors.Is(err, errNoCertificate); wasRead {
			return cmp.Or(first, err)
		}
		first = cmp.Or(first, unlessMissing(err))
	}
	return first
}

var errNoCertificate = errors.New("no certificate found")

func addFile(pool *x509.CertPool, file string) error {
	data, err := os.ReadFile(file)
	if err == nil && !pool.AppendCertsFromPEM(data) {
		return fmt.Errorf("%w in %s", errNoCertificate, file)
	}
	return err
}

func addDirectory(pool *x509.CertPool, dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		file := filepath.Join(dir, entry.Name())
		// OpenSSL's links by hash only repeat other files of the directory.
		target, notLink := os.Readlink(file)
		if isAlias := notLink == nil && !strings.Contains(target, "/"); !isAlias {
			_ = addFile(pool, file) // these directories also hold private files, and files of other kinds
		}
	}
	return err
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
