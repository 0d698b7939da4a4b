package control

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"geodns/tests/harness"
)

// The request and result round-trip unchanged, and the caller is logged.
func TestFailback(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	var log harness.Output
	h := handlers(slog.New(slog.NewTextHandler(&log, nil)))
	side := FailoverState{
		Name: "db.example.", Zone: "example.", Types: "A,AAAA", Step: "one", First: true, Since: time.Unix(1800000000, 0).UTC(), By: "force", Reason: "why",
		Held: true, Back: time.Unix(1800000600, 0).UTC(), Role: true, Writers: []string{"one", "two"}, Alarm: time.Unix(1800000001, 0).UTC(),
	}
	want := FailbackResult{
		Failovers: []Failback{{
			Policy: "10m0s", Before: side, After: FailoverState{Step: "two"}, Refused: "two is down", Forcible: true, Same: true,
			Answers: []AnswerChange{{
				Type: "A", Before: AnswerSet{Stage: StageNormal, Addresses: []string{"192.0.2.1"}}, After: AnswerSet{Stage: "no-writer"},
			}},
		}},
		Refused: true, DryRun: true, Unstored: "no store",
	}
	var got FailbackRequest
	h.Commands = &fakeCommands{failback: func(o FailbackRequest) (FailbackResult, error) {
		if got = o; o.To == "mars" {
			return FailbackResult{}, errors.New("mars is no step")
		}
		return want, nil
	}}
	start(t, path, h)
	c, ctx := NewClient(path), t.Context()
	order := FailbackRequest{Name: "db.example.", Zone: "example.", To: "one", Reason: "why", Force: true, DryRun: true}
	if res, err := c.Failback(ctx, order); err != nil || cmp.Diff(want, res) != "" || got != order {
		t.Errorf("Failback arrived as %+v, with error %v and this result (-want +got):\n%s", got, err, cmp.Diff(want, res))
	}
	if _, err := c.Failback(ctx, FailbackRequest{To: "mars"}); err == nil || err.Error() != "mars is no step" {
		t.Error(err)
	}
	if want := "command=failback name=db.example. zone=example. to=one force=true dry-run=true uid="; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, log.String())
	}
	if res, err := c.http.Post("http://x/v1/failback", "application/json", strings.NewReader(`{"step":"one"}`)); err != nil || res.StatusCode != 400 {
		t.Errorf("an unknown field: %v", err)
	} else {
		res.Body.Close()
	}
}
