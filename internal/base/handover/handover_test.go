package handover

import (
	"os"
	"strings"
	"testing"

	"geodns/internal/base/release"
	"geodns/tests/harness"
)

// The new server must not accept changes while the old one still answers without them.
func TestServingWaitsForRelease(t *testing.T) {
	next, old, err := InProcess()
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	returned := make(chan struct{})
	go func() {
		old.Serving(nil)
		close(returned)
	}()
	if _, err := next.link.expect(stepServing); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "Serving waits", func() bool {
		select {
		case <-returned:
			t.Fatal("Serving returned before Release")
		default:
		}
		return harness.Blocked("(*Predecessor).Serving")
	})
	next.Release()
	<-returned
}

func TestOldSuccessorGetsNoSockets(t *testing.T) {
	next, old, err := InProcess()
	if err != nil {
		t.Fatal(err)
	}
	defer old.link.Close()
	if err := old.link.send(message{Step: stepStarted, Version: "1.7.0", PID: os.Getpid()}); err != nil {
		t.Fatal(err)
	}
	err = next.Load(t.Context(), &Sockets{}, Terms{Version: "2.0.0"})
	if err == nil || !strings.Contains(err.Error(), "install "+release.Oldest) {
		t.Errorf("Load with a successor of 1.7.0 = %v, want the advice to install %s", err, release.Oldest)
	}
	if m, err := old.link.expect(stepLoad); err == nil {
		t.Errorf("the successor got %+v, want a closed link", m)
	}
}

// Without these flags, release 1.8.0 skips two steps that this release waits for.
func TestBothSidesAnnounceOverlap(t *testing.T) {
	next, old, err := InProcess()
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	defer old.link.Close()
	received := make(chan Terms, 1)
	go func() {
		_, _ = old.Sockets(release.Oldest) // an error leaves the terms empty
		received <- old.Terms
		_ = old.link.send(message{Step: stepLoaded})
	}()
	started, err := next.link.expect(stepStarted)
	if err != nil || !started.Overlap {
		t.Fatalf("the new process began with %+v (error %v), want Overlap", started, err)
	}
	if err := old.link.send(started); err != nil { // Load needs it too
		t.Fatal(err)
	}
	err = next.Load(t.Context(), &Sockets{}, Terms{Version: "2.0.0"})
	if terms := <-received; err != nil || !terms.Overlap {
		t.Errorf("Load = %v with the terms %+v, want Overlap", err, terms)
	}
}
