package member

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/zonestore"
)

func newStore(t *testing.T) *persist.Store {
	db, err := zonestore.OpenTemporary(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return &persist.Store{DB: db}
}

func TestProtectionProblems(t *testing.T) {
	why := errors.New("etcd has not answered")
	for _, tt := range []struct {
		role.Protection
		unprotected time.Duration
		want        string
	}{
		{role.Protection{Takeovers: 2}, time.Hour, ""},
		{role.Protection{Takeovers: 3}, 0, "takeovers-frequent"},
		{role.Protection{WhyNot: why, AloneSince: time.Now()}, 9 * time.Minute, ""},
		{role.Protection{WhyNot: why, AloneSince: time.Now().Add(-time.Minute)}, 10 * time.Minute, "primary-alone unprotected"},
		{role.Protection{WhyNot: why, Stalled: true}, 0, "primary-waiting"},
	} {
		var codes []string
		for _, p := range protectionProblems(tt.Protection, nil, tt.unprotected, false) {
			codes = append(codes, string(p.Code))
		}
		if got := strings.Join(codes, " "); got != tt.want {
			t.Errorf("%+v for %v: got %q, want %q", tt.Protection, tt.unprotected, got, tt.want)
		}
	}
}

func TestFrequentTakeoversWithBuiltInEtcd(t *testing.T) {
	got := protectionProblems(role.Protection{Takeovers: 3}, nil, 0, true)[0].Remedy
	if strings.Contains(got, "etcd") || !strings.Contains(got, "between the name servers") {
		t.Errorf("got the remedy %q, want one about the name servers, and not about etcd", got)
	}
}

func TestExplainWait(t *testing.T) {
	for _, tt := range []struct {
		code     problem.Code
		obstacle error
		silence  time.Duration
		want     string
	}{
		{problem.PrimarySilent, nil, 12 * time.Second, "wait a few seconds"},
		{problem.PrimarySilent, nil, time.Minute, "the usual remedy"},
		{problem.PrimarySilent, errors.New("waiting for ns1"), 0, "cannot take over: waiting for ns1"},
		{problem.PrimaryWaiting, errors.New("waiting for ns2"), 0, "a new term: waiting for ns2"},
		{problem.PrimaryCutOff, errors.New("waiting for ns1"), 0, "the usual remedy"},
	} {
		p := problem.Problem{Code: tt.code, Remedy: "the usual remedy"}
		if explainWait(&p, tt.obstacle, tt.silence); !strings.Contains(p.String(), tt.want) {
			t.Errorf("%s with %v after %v: got %q, want %q", tt.code, tt.obstacle, tt.silence, p, tt.want)
		}
	}
}

// Regression: a replaced primary signed a zone at its start with the key that it had held back, which blocked
// the zone on its successor.
func TestStartingPrimaryHoldsBackANewKey(t *testing.T) {
	sg := &signers{Settings: newSettings(t), takeover: &takeover{}}
	fleetOf(sg.Settings).Self = "ns1"
	fleetOf(sg.Settings).Servers = []config.Member{{Name: "ns1", Signer: true}, {Name: "ns2", Signer: true}}
	sg.Settings.SetRole(role.State{Phase: role.Starting})
	if got := sg.UnstoredOnSuccessors(zonefile.Apex("a."), "13+1"); len(got) != 1 || got[0] != "ns2" {
		t.Errorf("the key waits for %q, want ns2", got)
	}
}

func TestLossIsKeptUntilForgotten(t *testing.T) {
	m := &Member{Uses: Uses{Store: newStore(t)}}
	want := role.Loss{Member: "ns1", At: time.Unix(1_800_000_000, 0)}
	(&replica{Store: m.Store}).StoreLoss(want)
	if got, ok := storedLoss(m.Store); !ok || got.Member != want.Member || !got.At.Equal(want.At) {
		t.Errorf("the stored loss is %+v (found: %t), want %+v", got, ok, want)
	}
	m.ForgetLoss()
	if got, ok := storedLoss(m.Store); ok {
		t.Errorf("the stored loss is %+v after ForgetLoss, want none", got)
	}
}

// Regression: an idle server that failed the rehearsal did not say why.
func TestRehearsalProblems(t *testing.T) {
	sr := &statusReader{Settings: newSettings(t), Store: newStore(t), takeover: &takeover{}}
	for want, probe := range map[string]*storeProbe{
		"input/output error": {err: errors.New("input/output error")},
		"almost full":        {nearlyFull: true},
	} {
		sr.takeover.store.last.Store(probe)
		if got := sr.rehearsalProblems(); len(got) != 1 || got[0].Code != problem.StoreLosesState || !strings.Contains(got[0].Text, want) {
			t.Errorf("got %v, want one problem of the store with %q", got, want)
		}
	}
	sr.takeover.store.last.Store(&storeProbe{})
	if got := sr.rehearsalProblems(); got != nil {
		t.Errorf("got %v after a successful write, want no problem", got)
	}
}
