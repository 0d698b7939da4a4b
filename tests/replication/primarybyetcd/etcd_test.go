package primarybyetcd

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"time"
)

// startEtcd starts the member with its environment file, as Debian's unit does. For the built-in etcd, it ends killEtcd.
func (m *machine) startEtcd() {
	if m.c.builtIn {
		m.releaseChild(syscall.SIGKILL)
		return
	}
	words := append([]string{"env", "GOMAXPROCS=1"}, strings.Fields(m.Read(etcdOptions))...) // idle threads cost CPU
	m.etcd.LaunchProgram(append(words, "etcd")...)
}

// killEtcd stops the member until startEtcd. A server would restart its built-in etcd at once, so that is kept frozen.
func (m *machine) killEtcd() {
	if m.c.builtIn {
		m.freezeChild()
		return
	}
	m.etcd.Kill()
}

func (m *machine) wipeEtcd() { m.Remove(etcdDir) }

func (m *machine) backUpEtcd() {
	m.c.await("etcd is backed up", func() error {
		return m.shell("-ec", "etcdctl --endpoints=https://"+m.Addr+":2379 --cacert=ca.pem --cert=ns1.pem --key=ns1.key snapshot save snapshot")
	})
}

func (m *machine) restoreEtcd() {
	m.wipeEtcd()
	m.c.must(m.shell("-ec", `. /etc/default/etcd
etcdctl snapshot restore snapshot --name $ETCD_NAME --data-dir $ETCD_DATA_DIR \
  --initial-cluster $ETCD_INITIAL_CLUSTER --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS`))
}

// record is the fleet's state in etcd.
type record struct {
	Term  uint64
	Set   []struct{ Name string }
	Fleet []string
}

// awaitRecord waits until the member has a leader, and returns the record, which is zero if there is none.
// It uses etcd's JSON gateway, because etcdctl takes seconds to start on a busy machine.
func (m *machine) awaitRecord() (r record) {
	m.c.Helper()
	pair, err := tls.LoadX509KeyPair(m.Path("etcd.pem"), m.Path("etcd.key"))
	m.c.must(err)
	secure := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	secure.RootCAs.AppendCertsFromPEM([]byte(m.Read("../etc/etcd/ca.pem")))
	client := http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{TLSClientConfig: secure}}
	defer client.CloseIdleConnections()
	request, _ := json.Marshal(map[string][]byte{"key": []byte("/geodns/state")})
	var found struct{ Kvs []struct{ Value []byte } }
	m.c.await("etcd answers on "+m.Name, func() error {
		res, err := client.Post("https://"+m.Addr+":2379/v3/kv/range", "application/json", bytes.NewReader(request))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s, want 200", res.Status)
		}
		return json.NewDecoder(res.Body).Decode(&found)
	})
	for _, kv := range found.Kvs {
		m.c.must(json.Unmarshal(kv.Value, &r))
	}
	return r
}
