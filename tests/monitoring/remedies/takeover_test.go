package remedies

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

var takeoverCases = []remedy{
	{code: problem.EtcdUnusable, play: func(l *lab) {
		e := l.withEtcd()
		l.begin()
		e.members[2].Kill()
		// A call that the kill interrupts sees a reset, like one to a TLS port. The next call sees the lasting cause.
		l.await("the port of the killed member is closed", func() error {
			p, err := l.servers[0].problem(problem.EtcdUnusable)
			if err == nil && !strings.Contains(p.Text, "connection refused") {
				return errors.New(p.Text)
			}
			return err
		})
		l.servers[0].reports().says("check that etcd runs there")
		e.start(2)
	}},
	{code: problem.EtcdPrefixTaken, play: func(l *lab) {
		e := l.withEtcd()
		e.control("put /geodns/state other")
		l.startAll()
		r := l.servers[0].reports()
		r.runbook().says("delete that key")
		e.control("del " + r.find("/geodns/state"))
		l.servers[0].eventually("geodns promote")
	}},
	{code: problem.Unprotected, delay: 10 * time.Minute, play: func(l *lab) {
		e := l.withEtcd()
		l.begin()
		ns1 := l.awaitProtected()
		e.members[2].Kill()
		ns1.reports().runFailing(ns1, "geodns check", l.servers[2].Addr)
		e.start(2)
		l.awaitProtected()
	}},
	{code: problem.PrimaryAlone, delay: time.Minute, play: func(l *lab) {
		l.withEtcd()
		l.begin()
		ns1 := l.awaitProtected()
		l.servers[1].Stop()
		l.servers[2].Stop()
		ns1.reports().says("start or reconnect another server")
		l.servers[1].start()
	}},
	{code: problem.ManyTakeovers, play: func(l *lab) {
		e := l.withEtcd()
		l.begin()
		for range 3 {
			l.losePrimary(l.awaitProtected()).start()
		}
		l.awaitProtected().reports().says("check the disks and the network to etcd")
		e.ageTakeovers(time.Hour)
	}},
	{code: problem.TakeoverConfig, variant: "older", play: func(l *lab) {
		former, primary := l.withChangedConfiguration()
		r := primary.reports()
		r.says("if this geodns.yaml is older, update it")
		primary.Set(acceptsUpdates)
		r.run("geodns reload")
		former.start()
	}},
	{code: problem.TakeoverConfig, variant: "newer", play: func(l *lab) {
		_, primary := l.withChangedConfiguration()
		primary.reports().runbook().run("geodns reload --force")
	}},
	{code: problem.UpdatesUnrecovered, play: func(l *lab) {
		l.withEtcd()
		for _, s := range l.servers {
			s.Set(acceptsUpdates)
		}
		l.begin()
		lone := l.awaitProtected()
		for _, s := range l.servers {
			if s != lone {
				s.Stop()
			}
		}
		l.await("the primary goes on alone", func() error { return lone.add("lost A 192.0.2.1") })
		lone.Kill()
		lone.sh("rm -r state/*")
		lone.start()
		lone.reports() // no other server is needed to find the loss
		for _, s := range l.servers {
			if s != lone {
				s.start()
			}
		}
		primary := l.awaitProtected()
		r := primary.reports()
		r.says("repeat those updates")
		l.await("the update is repeated", func() error { return primary.add("lost A 192.0.2.1") })
		r.run("geodns reload --force")
		if primary != lone { // its successor has found the loss too, and each remedy is for its own server
			lone.reports().run("geodns reload --force")
		}
	}},
}

// etcd is a cluster with one member on each server's machine.
type etcd struct {
	lab     *lab
	members [3]*harness.Machine
}

// withEtcd prepares the members of a fleet with fleet.etcd, and starts etcd.
func (l *lab) withEtcd() *etcd {
	needs.Programs(l, "etcd", "etcdctl")
	l.members()
	e := &etcd{lab: l}
	var urls []string
	for i, s := range l.servers {
		urls = append(urls, `"http://`+s.Addr+`:2379"`)
		e.members[i] = harness.NewMachine(l, "etcd-"+s.Name, "")
		e.members[i].Site = s.Site
		e.start(i)
	}
	l.list("ns1 ns2 ns3", "etcd: {servers: ["+strings.Join(urls, ", ")+"]}")
	l.servers[0].eventually("etcdctl --endpoints " + strings.Join(urls, ",") + " endpoint health")
	return e
}

func (e *etcd) start(i int) {
	var peers []string
	for _, s := range e.lab.servers {
		peers = append(peers, s.Name+"=http://"+s.Addr+":2380")
	}
	s := e.lab.servers[i]
	client, peer := "http://"+s.Addr+":2379", "http://"+s.Addr+":2380"
	e.members[i].LaunchProgram("env", "GOMAXPROCS=1", "etcd", "--name", s.Name, "--data-dir", "etcd",
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", strings.Join(peers, ","))
}

// control runs etcdctl.
func (e *etcd) control(arguments string) string {
	e.lab.Helper()
	s := e.lab.servers[0]
	return s.sh("etcdctl --command-timeout 1m --endpoints http://" + s.Addr + ":2379 " + arguments)
}

// ageTakeovers stands for a quiet time, by moving the recorded takeovers into the past.
func (e *etcd) ageTakeovers(by time.Duration) {
	l := e.lab
	for _, s := range l.servers {
		s.Kill()
	}
	var record map[string]json.RawMessage
	var times []int64
	l.must(json.Unmarshal([]byte(e.control("get --print-value-only /geodns/state")), &record))
	l.must(json.Unmarshal(record["takeovers"], &times))
	for i := range times {
		times[i] -= int64(by.Seconds())
	}
	record["takeovers"], _ = json.Marshal(times)
	text, _ := json.Marshal(record)
	e.control(fmt.Sprintf("put /geodns/state '%s'", text))
	l.startAll()
	l.awaitProtected()
}

// awaitProtected waits until all members report protection, and returns the primary.
func (l *lab) awaitProtected() *server {
	l.Helper()
	var role *control.Role
	for _, s := range l.servers {
		role = s.awaitRole("the fleet is protected", func(r *control.Role) bool { return r.Takeover.Protected })
	}
	return l.named(role.Primary)
}

func (l *lab) named(name string) *server {
	return l.servers[slices.IndexFunc(l.servers, func(s *server) bool { return s.Name == name })]
}

// losePrimary kills the primary and waits for a takeover. It returns its argument.
func (l *lab) losePrimary(primary *server) *server {
	l.Helper()
	primary.Kill()
	for _, s := range l.servers {
		if s != primary {
			s.awaitRole("another server has taken over", func(r *control.Role) bool { return r.Primary != primary.Name && r.Heard })
		}
	}
	return primary
}

// withChangedConfiguration returns a lost primary that accepted updates, and its successor, which does not.
func (l *lab) withChangedConfiguration() (former, primary *server) {
	l.withEtcd()
	l.begin()
	former = l.awaitProtected()
	former.reload(acceptsUpdates)
	for _, s := range l.servers {
		if s != former {
			s.eventually("geodns status --peers | grep -q 'configuration differs'")
		}
	}
	l.losePrimary(former)
	survivor := l.servers[slices.IndexFunc(l.servers, func(s *server) bool { return s != former })]
	role := survivor.awaitRole("it hears the primary", func(r *control.Role) bool { return r.Heard })
	return former, l.named(role.Primary)
}
