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

func TestOldPredecessorIsRefused(t *testing.T) {
	for version, isRefused := range map[string]bool{"": true, "1.8.0+12.g54e00409": true, release.Oldest: false, "nightly": false} {
		next, old, err := InProcess()
		if err != nil {
			t.Fatal(err)
		}
		defer next.Close()
		defer old.link.Close()
		if err := next.link.send(message{Step: stepLoad, Terms: Terms{Version: version, Force: true}}); err != nil {
			t.Fatal(err)
		}
		_, err = old.Sockets("2.1.0")
		advises := err != nil && strings.Contains(err.Error(), "to "+release.Oldest+" first")
		if advises != isRefused || (err != nil) != isRefused {
			t.Errorf("Sockets from the release %q = %v, want a refusal: %t", version, err, isRefused)
		}
	}
}
