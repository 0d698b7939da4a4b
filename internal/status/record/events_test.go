package record

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestListener(t *testing.T) {
	var l Listener
	log := slog.New(l.Tap(slog.DiscardHandler))
	command := func(name string, fields ...any) {
		log.With("event", "command-received", "command", name).Info("", fields...)
	}

	command("drain", "name", "lon", "force", true, "uid", 7)
	log.With("event", "drain-set").Info("", "name", "lon", "owner", "www.example.org.", "reason", "disks")
	command("drain", "name", "refused", "uid", 7)
	command("failback", "token", "deploy")
	for _, name := range []string{"d.", "c.", "c.", "b.", "a."} {
		log.Warn("", "event", "failover-moved", "name", name, "from", "lon", "to", "nyc", "by", "command")
	}
	log.Warn("", "event", "failover-moved", "name", "e.", "from", "lon", "to", "nyc", "by", "verdict")
	command("promote", "dry-run", true, "uid", 7)
	command("reload", "force", false, "uid", 0)
	command("reload", "force", true, "uid", 0)
	command("route", "out", true, "uid", 0)
	// A promotion changes the settings that follow from the role, but the operator has edited nothing.
	log.Info("", "event", "config-changed", "keys", "catalog.consume", "cause", CauseRole)
	log.Info("", "event", "config-changed", "keys", "shrink-limit", "cause", CauseReload)

	var got []string
	for _, e := range l.take() {
		got = append(got, fmt.Sprint(e.Act, e.Subjects, e.Count, e.Particulars))
	}
	want := []string{
		"drain-set[lon] 1 {www.example.org   disks true 7 }",
		"failover-moved[a b c] 4 { lon nyc  true  deploy}",
		"failover-moved[e] 1 { lon nyc  false  }",
		"command-received[] 0 {reload --force    true 0 }",
		"command-received[] 0 {route out    true 0 }",
		"config-changed[] 0 {shrink-limit    false  }",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the events differ (-want +got):\n%s", diff)
	}
}
