package daemon

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/tests/harness"
)

// The store is free for a moment during its server's own upgrade or restart.
func TestAwaitFreeIgnoresAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stop = time.Minute
		began := time.Now()
		inUse := func() bool {
			restarting := time.Since(began)%(10*time.Second) < 2*time.Second
			return time.Since(began) < stop && !restarting
		}
		free := awaitFree(t.Context(), inUse)
		if took := time.Since(began); !free || took < stop || took > stop+freeFor {
			t.Errorf("awaitFree = %t after %v, want true within %v of the stop at %v", free, took, freeFor, stop)
		}
	})
}

// beside starts a second server on the stage's files, with its own address.
func (x *stage) beside(t *testing.T) (second *stage, stop func()) {
	at := harness.FreePort(t)
	p := &inProcess{dir: x.dir, listen: at}
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	second = new(stage)
	*second = *x
	second.at = at.String()
	second.server = p
	return second, p.stop
}

func (x *stage) serial(zone string) uint32 {
	var list []dns.RR
	x.await(zone+" is served", func() bool {
		list = x.transfer(zone)
		return len(list) > 0
	})
	if len(list) == 0 {
		x.t.Fatalf("%s is not served, want its SOA; the log:\n%s", zone, x.server.said())
	}
	return list[0].(*dns.SOA).Serial
}

// keyFiles identifies the present version of each key file and state.
func (x *stage) keyFiles() map[string]time.Time {
	written := map[string]time.Time{}
	files, _ := filepath.Glob(filepath.Join(x.dir, "K*"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			written[filepath.Base(file)] = info.ModTime()
		}
	}
	return written
}

// Regression: a server that was started before the old one had stopped never opened the store or the control socket.
func TestRollingUpdate(t *testing.T) {
	t.Parallel()
	old := newStage(t, startInProcess)
	defer old.close()
	plain, seeded := old.zones["plain"], old.zones["seeded"]
	old.start()
	old.switchSigning(plain, 0)
	old.truths("signing")
	x, stop := old.beside(t)
	defer stop()

	old.update(seeded, 0)
	if _, err := old.control().Drain(old.ctx, control.DrainRequest{Name: "lon", Zone: seeded.name, Force: true}); err != nil {
		t.Fatal(err)
	}
	x.checkSignatures(plain, "a start without the store")
	waiting := x.server.(*inProcess)
	for n := range 3 { // the old server does not see these versions
		plain.file.hosts ^= 1 << n
		x.save(plain)
		waiting.d.Reload(control.ReloadRequest{})
	}
	x.hasRead()
	before := map[string]uint32{plain.name: x.serial(plain.name), "own.cat.": x.serial("own.cat.")}

	old.server.stop()
	if err := waiting.awaitStore(); err != nil {
		t.Fatal(err)
	}
	for zone, was := range before {
		if now := x.serial(zone); wire.NewerSerial(was, now) {
			t.Errorf("the serial of %s went back from %d to %d", zone, was, now)
		}
	}
	if st, err := x.control().Status(x.ctx, true); err != nil || len(st.Nodes.Drains) != 1 {
		t.Errorf("the status has the drains %+v (%v), want that of the old server", st.Nodes.Drains, err)
	}
	x.truths("the rolling update")
	x.update(seeded, 1)
	x.compare()
	if problem := old.problem + x.problem; problem != "" {
		t.Errorf("after the rolling update: %s\n%s", problem, x.server.said())
	}
}

// The server that has the store may be in the middle of a roll-over, so the key directory is its own.
func TestLockedStoreLeavesKeysAlone(t *testing.T) {
	t.Parallel()
	x := newStage(t, startInProcess)
	defer x.close()
	plain := x.zones["plain"]
	x.start()
	x.switchSigning(plain, 0)
	x.truths("signing")
	x.server.stop()
	defer x.lockStore()()
	before := x.keyFiles()
	x.start()
	x.checkSignatures(plain, "a start without the store")
	x.switchSigning(plain, 0)
	x.checkSignatures(plain, "the end of signing")
	if after := x.keyFiles(); len(before) == 0 || !maps.Equal(before, after) || x.problem != "" {
		t.Errorf("the key files are %v, want them unchanged: %v\n%s", after, before, x.problem)
	}
}

func TestControlSocketWithoutAStore(t *testing.T) {
	t.Parallel()
	old := newStage(t, startInProcess)
	defer old.close()
	old.write(filepath.Join(old.dir, "geodns.yaml"),
		"listen: [\""+old.at+"\"]\nhttp: \"\"\nstore: \"\"\ncontrol: control.sock\ngeo: {database: world.mmdb}\n")
	old.start()
	x, stop := old.beside(t)
	defer stop()
	if log := x.server.said(); !strings.Contains(log, "opens the socket by itself") {
		t.Errorf("the log is\n%s\nwant the remedy for a control socket that is in use", log)
	}
	old.server.stop()
	var err error
	answers := func() bool {
		_, err = x.control().Status(x.ctx, false)
		return err == nil
	}
	if !harness.Within(harness.Patience, 20*time.Millisecond, answers) {
		t.Errorf("status after the old server has stopped: %v, want an answer from the new one", err)
	}
}
