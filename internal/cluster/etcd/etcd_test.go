package etcd

import (
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/lineage"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// startEtcd starts a cluster of one member, and returns its client URL.
func startEtcd(t *testing.T, scheme string, flags ...string) string {
	needs.Programs(t, "etcd")
	url := fmt.Sprint(scheme+"://", harness.FreePort(t))
	peer := fmt.Sprint("http://", harness.FreePort(t))
	cmd := exec.CommandContext(t.Context(), "etcd", "--data-dir", t.TempDir(), "--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = []string{"ETCD_UNSUPPORTED_ARCH=arm64"}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return url
}

// connect returns the client of a fleet with one server.
func connect(t *testing.T, server string, urls ...string) *Client {
	f := &config.Fleet{Servers: []config.Member{{Address: netip.MustParseAddrPort(server)}}, Etcd: config.Etcd{Servers: urls, Prefix: "/p/"}}
	c, err := New(func() *config.Fleet { return f })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// eventually repeats a step, because any request can time out on a busy machine.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	if err := harness.Retry(time.Minute, 50*time.Millisecond, try); err != nil {
		t.Fatalf("%s: still failing after a minute: %v", what, err)
	}
}

func wantDiagnosis(t *testing.T, c *Client, want string) {
	t.Helper()
	eventually(t, "diagnosing", func() error {
		if got := c.Diagnose(t.Context()).Problems; len(got) != 1 || !strings.Contains(got[0].String(), want) {
			return fmt.Errorf("got %v, want only %q", got, want)
		} else if p := got[0]; p.Code == problem.EtcdUnusable && (p.Peer == "" || !strings.Contains(p.Text, p.Peer)) {
			return fmt.Errorf("%q has the peer %q, want the URL in its text", p.Text, p.Peer)
		}
		return nil
	})
}

func TestClient(t *testing.T) {
	const ours, theirs = "192.0.2.53:53", "198.51.100.53:53"
	ctx, url, second := t.Context(), startEtcd(t, "http"), startEtcd(t, "http")
	c := connect(t, ours, fmt.Sprint("http://", harness.FreePort(t)), url)
	record := role.Record{Role: lineage.Role{Term: 7, Primary: "ns1"}, Leader: 1<<64 - 1, Set: []role.Process{{Name: "ns1", ID: 3}}}
	var r role.Reading
	reads := func() error {
		if got, err := c.Read(ctx); err != nil || !reflect.DeepEqual(got, r) {
			return fmt.Errorf("read %+v, %v; want %+v", got, err, r)
		}
		return nil
	}
	eventually(t, "reading an empty prefix, past a dead server", reads)
	eventually(t, "writing and renewing", func() (err error) {
		if r, err = c.Read(ctx); err == nil {
			r, err = c.Write(ctx, r.Revision, record)
		}
		return errors.Join(err, reads(), c.Renew(ctx, r.Lease))
	})
	eventually(t, "writing with an old revision", func() error {
		if _, err := c.Write(ctx, 0, record); !errors.Is(err, role.ErrOutdated) {
			return fmt.Errorf("got %v, want %v", err, role.ErrOutdated)
		}
		return nil
	})
	lease := r.Lease
	r.Lease = 0
	eventually(t, "revoking", func() error {
		_, _ = c.Renew(ctx, lease), c.Revoke(ctx, lease) // renewed, so that it cannot just expire
		return reads()
	})

	wantDiagnosis(t, c, "connection refused")
	wantDiagnosis(t, connect(t, ours, strings.Replace(url, "http", "https", 1)), "use http://")
	wantDiagnosis(t, connect(t, ours, url, second), "not in the same cluster")
	wantDiagnosis(t, connect(t, theirs, url), "/p/state belongs to another fleet, with a server at "+ours)
	eventually(t, "overwriting the state", func() error {
		_, err := c.link.Load().servers[1].Put(ctx, c.state, "junk")
		return err
	})
	wantDiagnosis(t, connect(t, ours, url), "was not written by geodns")
}

// Regression: a handshake that timed out was blamed on the certificate.
func TestSlowHandshake(t *testing.T) {
	c := connect(t, "192.0.2.53:53", fmt.Sprint("https://", harness.FreePort(t)))
	err := errors.New(`connection error: desc = "transport: authentication handshake failed: context deadline exceeded"`)
	if got := c.explain(c.link.Load().servers[0], err).String(); !strings.Contains(got, "no response") || strings.Contains(got, "cert") {
		t.Errorf("explain(%v) = %q, want only a timeout", err, got)
	}
}
