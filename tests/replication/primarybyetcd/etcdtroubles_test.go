package primarybyetcd

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	etcdQuota  = 1 << 20
	etcdPrefix = "/geodns/"
	// etcdRoot is the user and the role that may do everything.
	etcdRoot = "root"
)

func (c *cluster) keyPair(name string) tls.Certificate {
	pair, err := tls.LoadX509KeyPair(filepath.Join(c.dir, name+".pem"), filepath.Join(c.dir, name+".key"))
	c.must(err)
	return pair
}

// certify returns a certificate from the cluster's CA, for a user and the key of a machine.
func (c *cluster) certify(user string, m *machine, until time.Time) tls.Certificate {
	ca := c.keyPair("ca")
	own := c.keyPair(m.Name)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: user}, NotBefore: time.Now().Add(-time.Hour), NotAfter: until}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	c.must(err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: own.PrivateKey}
}

// expireCertificate restarts the server with an expired certificate, because only new connections check it.
func (m *machine) expireCertificate() (renew func()) {
	const file = "etcd.pem"
	valid := m.Read(file)
	expired := m.c.certify(m.Name, m, time.Now().Add(-time.Minute))
	m.Write(file, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: expired.Certificate[0]})))
	m.killServer()
	m.startServer()
	m.awaitAnswers()
	return func() { m.Write(file, valid) }
}

// administer repeats requests to the machine's etcd member, as root, until they succeed.
func (m *machine) administer(what string, requests func(context.Context, *clientv3.Client) error) {
	m.c.Helper()
	root := m.c.certify(etcdRoot, m, time.Now().Add(time.Hour))
	secure := &tls.Config{Certificates: []tls.Certificate{root}, RootCAs: x509.NewCertPool()}
	secure.RootCAs.AddCert(m.c.keyPair("ca").Leaf)
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + m.Addr + ":2379"}, TLS: secure, Logger: zap.NewNop()})
	m.c.must(err)
	defer client.Close()
	m.c.await(what, func() error {
		ctx, cancel := context.WithTimeout(m.c.Context(), 10*time.Second)
		defer cancel()
		return requests(ctx, client)
	})
}

// fillEtcd raises etcd's NOSPACE alarm. The repair follows the remedy in the status.
func (c *cluster) fillEtcd() (repair func()) {
	const key = "/filler"
	first := c.machines[0]
	first.administer("etcd is full", func(ctx context.Context, etcd *clientv3.Client) error {
		for range 8 {
			_, _ = etcd.Put(ctx, key, strings.Repeat("x", etcdQuota/4)) // the alarm shows the result
		}
		raised, err := etcd.AlarmList(ctx)
		if err == nil && len(raised.Alarms) == 0 {
			return errors.New("there is no alarm")
		}
		return err
	})
	return func() {
		first.administer("etcd is compacted", func(ctx context.Context, etcd *clientv3.Client) error {
			deleted, err := etcd.Delete(ctx, key)
			if err == nil {
				_, err = etcd.Compact(ctx, deleted.Header.Revision)
			}
			return unless(err, "has been compacted")
		})
		for _, m := range c.machines {
			m.administer("etcd has shrunk", shrink)
		}
		first.administer("the alarm is disarmed", func(ctx context.Context, etcd *clientv3.Client) error {
			_, err := etcd.AlarmDisarm(ctx, &clientv3.AlarmMember{})
			return err
		})
	}
}

// shrink defragments one member, and returns an error unless it has room then. Its compaction may come later.
func shrink(ctx context.Context, etcd *clientv3.Client) error {
	url := etcd.Endpoints()[0]
	if _, err := etcd.Defragment(ctx, url); err != nil {
		return err
	}
	status, err := etcd.Status(ctx, url)
	if err == nil && status.DbSize > etcdQuota/4 {
		return errors.New("the database is still large")
	}
	return err
}

// unless drops the error of a request that an earlier attempt has already carried out.
func unless(err error, text string) error {
	if err != nil && strings.Contains(err.Error(), text) {
		return nil
	}
	return err
}

// forbidWrites turns on etcd's authentication, and lets this machine only read. Users are the certificates' names.
func (m *machine) forbidWrites() (repair func()) {
	for _, user := range []string{etcdRoot, "ns1", "ns2", "ns3"} {
		m.administer("etcd knows "+user, func(ctx context.Context, etcd *clientv3.Client) error {
			permission := clientv3.PermissionType(clientv3.PermReadWrite)
			if user == m.Name {
				permission = clientv3.PermissionType(clientv3.PermRead)
			}
			_, noUser := etcd.UserAddWithOptions(ctx, user, "", &clientv3.UserAddOptions{NoPassword: true})
			_, noRole := etcd.RoleAdd(ctx, user)
			_, noPermission := etcd.RoleGrantPermission(ctx, user, etcdPrefix, clientv3.GetPrefixRangeEnd(etcdPrefix), permission)
			_, noGrant := etcd.UserGrantRole(ctx, user, user)
			return errors.Join(unless(noUser, "already exists"), unless(noRole, "already exists"), noPermission, noGrant)
		})
	}
	m.administer("authentication is on", func(ctx context.Context, etcd *clientv3.Client) error {
		_, err := etcd.AuthEnable(ctx)
		return err
	})
	return func() {
		m.administer("authentication is off", func(ctx context.Context, etcd *clientv3.Client) error {
			_, err := etcd.AuthDisable(ctx)
			return err
		})
	}
}
