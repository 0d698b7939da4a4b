package probe

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/dns/steertxt"
)

// No probe, whatever its type, contacts an address that its guard refuses.
func TestGuarded(t *testing.T) {
	reached := make(chan string, 100)
	at, udp := serveWithUDP(t, func(net.Conn) { reached <- "TCP" })
	entry := &Entry{Name: "x", User: "u", Networks: home, Command: []string{"/bin/true"}}
	checks := []string{
		"type=tcp", "type=http; path=/", "type=https; path=/", "type=https; path=/; http2=yes", "type=smtp", "type=imap", "type=pop3",
		"type=dns; name=example.", "type=dns; name=example.; transport=tcp", "type=icmp", "type=mysql; use=x", "type=postgres; use=x",
		"type=grpc", "type=exec; use=x", "type=agent",
	}
	requireTypes(t, "this test", checks, "vote")
	for _, text := range checks {
		full := "v=check2; " + text
		if !strings.Contains(text, "icmp") && !strings.Contains(text, "exec") {
			full += fmt.Sprintf("; port=%d", at.Port())
		}
		c, problems := steertxt.ParseCheck([]byte(full), steertxt.Origin{Apex: []byte("\x07example\x00")})
		for _, p := range problems {
			if !p.Warning {
				t.Fatalf("parsing %s: %v", full, p)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), plenty)
		r := Probe(ctx, Target{Addr: at.Addr(), Check: &c, Entry: entry, Guard: egress.New(nil)})
		cancel()
		if !r.Refused || !r.Local || r.OK || !strings.HasPrefix(r.Reason, "127.0.0.1 is a loopback address") {
			t.Errorf("%s: a guarded probe of loopback = %+v, want it refused", text, r)
		}
	}
	if err := udp.SetReadDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if n, _, err := udp.ReadFromUDP(make([]byte, 100)); err == nil {
		t.Errorf("%d octets came over UDP", n)
	}
	if len(reached) > 0 {
		t.Errorf("%d connections came over TCP", len(reached))
	}
}

func TestEveryConnectionMeetsStubbornServers(t *testing.T) {
	requireTypes(t, "overTCP", overTCP, "port")
}

// requireTypes fails if a list of checks omits a type that accepts the tag, so that a new type is not forgotten.
func requireTypes(t *testing.T, list string, checks []string, tag string) {
	t.Helper()
	docs := steertxt.Tags()
	types := docs[slices.IndexFunc(docs, func(d steertxt.TagDoc) bool { return d.Tag == "type" && strings.Contains(d.Values, "http") })].Values
	for name := range strings.SplitSeq(types, "|") {
		if steertxt.CheckType(name).Knows(tag) && !strings.Contains(strings.Join(checks, ";")+";", "type="+name+";") {
			t.Errorf("%s has no check with type=%s; add one", list, name)
		}
	}
}
