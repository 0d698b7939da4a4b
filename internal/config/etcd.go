package config

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/bulkinput"
)

const (
	defaultEtcdPrefix = "/geodns/"
	etcdExample       = `"https://192.0.2.53:2379"`
)

// Etcd holds fleet.etcd: the cluster through which the members replace a lost primary.
type Etcd struct {
	BuiltIn bool     // the members run etcd themselves (built-in: false)
	Servers []string // client URLs (servers: [])
	Prefix  string   // of this fleet's keys (prefix: /geodns/)
	// CAFile verifies the servers, and CertFile and KeyFile identify this one (ca-file: "", cert-file: "", key-file: "").
	CAFile, CertFile, KeyFile string
	CA                        string // the contents of CAFile
}

// Enabled reports whether the configuration has fleet.etcd.
func (e *Etcd) Enabled() bool { return e.BuiltIn || len(e.Servers) > 0 }

// Roots returns the CAs in ca-file, or nil for those of the system. With an unusable file, none is trusted.
func (e *Etcd) Roots() *x509.CertPool {
	if e.CAFile == "" {
		return nil
	}
	return cmp.Or(roots(e.CA), x509.NewCertPool())
}

// reconcileCA reports whether e has new CAs in the running ca-file. Otherwise it keeps the running CAs: an unusable
// file must not cut a server off from etcd, and another file needs a restart.
func (e *Etcd) reconcileCA(running *Etcd) (replaced bool) {
	if e.CAFile != running.CAFile || roots(e.CA) == nil {
		e.CA = running.CA
	}
	return e.CA != running.CA
}

func etcdSection(e *Etcd) field {
	return section("etcd",
		boolean("built-in", &e.BuiltIn),
		atStart(listOf("servers", &e.Servers, "["+etcdExample+"]", parsed(etcdServer))),
		atStart(text("prefix", &e.Prefix, 255)),
		atStart(reread(path("ca-file", &e.CAFile, true))),
		atStart(path("cert-file", &e.CertFile, true)),
		atStart(path("key-file", &e.KeyFile, true)),
	)
}

// etcdServer parses the client URL of an etcd server.
func etcdServer(s string) (string, error) {
	if strings.Contains(s, "@") {
		return "", errors.New("must not contain a user or a password; use cert-file and key-file")
	}
	s = strings.TrimSuffix(s, "/")
	if u, err := url.Parse(s); err == nil && u.Hostname() != "" && (s == "http://"+u.Host || s == "https://"+u.Host) {
		if port, err := strconv.ParseUint(u.Port(), 10, 16); err == nil && port > 0 {
			return s, nil
		}
	}
	return "", fmt.Errorf("%s is not a client URL of etcd; expected http or https, an address and a port, as in %s", quote(s), etcdExample)
}

// checkEtcd reports the keys of fleet.etcd that are missing or have no effect.
func checkEtcd(r *reader, f *Fleet) {
	const key = "fleet.etcd"
	e := &f.Etcd
	hasFiles := e.CAFile+e.CertFile+e.KeyFile != ""
	switch {
	case len(r.errs) > 0:
		return // entries with errors are missing from the lists
	case e.BuiltIn:
		checkBuiltIn(r, f)
	case !e.Enabled() && (hasFiles || e.Prefix != defaultEtcdPrefix):
		r.failKey(key, "servers is missing; list the etcd servers, as in servers: [%s]", etcdExample)
	case e.Enabled() && !f.Listed():
		r.failKey(key, "requires fleet.servers; see docs/servers.md")
	case (e.CertFile == "") != (e.KeyFile == ""):
		r.failKey(key, "cert-file and key-file belong together; set both or neither")
	case hasFiles && slices.ContainsFunc(e.Servers, func(s string) bool { return strings.HasPrefix(s, "http:") }):
		r.failKey(key+".servers", "certificates have no effect on http://; use https:// for all servers")
	}
	for i, s := range e.Servers {
		_, host, _ := strings.Cut(s, "://")
		if _, err := netip.ParseAddrPort(host); err != nil {
			r.warnKey(item(key+".servers", i), "%s has a host name; use the IP address, which also works while DNS does not", quote(s))
		}
	}
}

// readEtcdFiles verifies the certificates. An error fails geodns check, but must not keep a server from answering.
func readEtcdFiles(r *reader, e *Etcd) {
	defer tolerate(r, len(r.errs))
	const key, remedy = "fleet.etcd.cert-file", "specify PEM files with a client certificate from etcd's CA, and its key"
	e.CA = readCA(r, "fleet.etcd.ca-file", e.CAFile)
	if e.CertFile == "" || e.KeyFile == "" {
		return
	}
	before := len(r.errs)
	r.checkFile(key, e.CertFile, remedy)
	if _, ok := r.secretFile("fleet.etcd.key-file", e.KeyFile, remedy); !ok || len(r.errs) > before || skips(r, key, e.CertFile) {
		return
	}
	r.warnSkippedCertificates(key, e.CertFile)
	switch pair, err := r.fleet.EtcdCertificate(); {
	case err != nil:
		r.failKey(key, "%s: %v; %s", e.CertFile, err, remedy)
	case time.Now().After(pair.Leaf.NotAfter):
		r.warnKey(key, "%s expired on %s, so etcd refuses this server; renew it", e.CertFile, pair.Leaf.NotAfter.Format(time.DateOnly))
	}
}

// EtcdCertificate reads the client certificate and its key.
func (f *Fleet) EtcdCertificate() (tls.Certificate, error) {
	e := &f.Etcd
	chain, chainErr := os.ReadFile(e.CertFile)
	key, keyErr := os.ReadFile(e.KeyFile)
	if err := cmp.Or(chainErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	key, err := f.Unseal(key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s %w", e.KeyFile, err)
	}
	return tls.X509KeyPair(bulkinput.Decode(chain), bulkinput.Decode(key))
}

// tolerate turns the errors from an index on into warnings that fail only geodns check.
func tolerate(r *reader, before int) {
	for _, wrong := range r.errs[before:] {
		wrong.Unusable = true
		r.warnings = append(r.warnings, wrong)
	}
	r.errs = r.errs[:before]
}
