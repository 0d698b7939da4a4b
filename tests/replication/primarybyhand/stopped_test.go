package primarybyhand

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// listenForMessages configures a webhook on all servers, and returns the events and IDs that it gets.
func (c *cluster) listenForMessages() *harness.Output {
	var got harness.Output
	l, err := net.Listen("tcp", c.fleet.Address(1, 1)+":0")
	c.must(err)
	hook := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m struct {
			Event    string
			Incident control.Incident
		}
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			c.Errorf("cannot decode a notification: %v", err)
		}
		fmt.Fprintf(&got, "%s %s;", m.Event, m.Incident.ID)
	})}
	go func() { _ = hook.Serve(l) }()
	c.Cleanup(func() { _ = hook.Close() })
	c.write("hook.secret", fmt.Sprintf("http://%s/\n", l.Addr()))
	c.write("geodns.yaml", c.common()+c.list()+"notifications: {wait: 10s, receivers: [{name: chat, url-file: hook.secret}]}\n")
	return &got
}

func (c *cluster) awaitStopOf(stopped *server, seenBy ...*server) {
	c.Helper()
	c.await(stopped.Name+" is silent, and only its stop is reported", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		list := control.Outages(status.Incidents)
		calm := len(list) == 1 && list[0].ID == "fleet-stopped:"+stopped.Name && list[0].Level == control.LevelPlanned
		return unless(calm && status.Fleet.Heard == 2, list)
	}, seenBy...)
}

// A stop causes no message, even from a server that restarts meanwhile. A crash during the stop does.
func TestStopIsQuiet(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	got := c.listenForMessages()
	for _, s := range c.servers {
		s.MustRun("reload") // only now, because a slow start would be reported
	}
	ns2.Stop()
	c.awaitStopOf(ns2, ns1, ns3)
	ns3.says("status --short", "The name server ns2 was stopped at ", "This becomes a warning at ")
	ns3.Stop()
	ns3.Start()
	c.awaitStopOf(ns2, ns1, ns3)
	ns3.fails("status --wait-safe=1s", "not safe to stop a server: ns2 was stopped, and is not back yet")

	// A message about the stop would have been due before this one.
	ns3.Kill()
	c.await("the crash is reported", func(*server) error { return unless(got.String() != "", "no message") }, ns1)
	if want := "started cut-off:ns1;"; got.String() != want {
		t.Errorf("the webhook got %q, want %q", got.String(), want)
	}
}

// The command waits for its own server, succeeds although the serials keep changing, and notices a crash just before it.
func TestWaitSafe(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	ns3.Stop()
	var work sync.WaitGroup
	safe := make(chan struct{})
	work.Go(func() {
		defer close(safe)
		out, err := ns3.Run("status", "--wait-safe="+patience.String())
		if err != nil || !strings.HasSuffix(out, "It is safe to stop one server.\n") {
			t.Errorf("got %v with %q, want that it is safe", err, out)
		}
	})
	work.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-safe:
				return
			case <-time.After(200 * time.Millisecond): // paces the updates
				_ = ns1.update(fmt.Sprint("host", i)) // they only keep the serial changing
			}
		}
	})
	defer work.Wait()
	ns3.Start()
	work.Wait()

	ns2.Kill()
	ns3.fails("status --wait-safe=1s", "not safe to stop a server")
}
