package admin

import (
	"net/netip"
	"testing"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/fleet/fleettest"
	"geodns/internal/control"
	"geodns/internal/status/overview"
	"geodns/internal/steer/snapshot"
)

// Servers of different releases exchange these bytes, so they must not change.

func TestDrainsOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	report := overview.DrainReport{
		Needed: true, CachedMillis: -5, Unrecorded: true, Serves: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, Local: "lon",
	}
	send := func() { shareDrains(p.Sender, map[string]overview.DrainReport{"k": report}) }
	p.ExpectBytes("drains", send, map[string]string{
		"k": `{"needed":true,"cached-ms":-5,"unrecorded":true,"serves":["192.0.2.1"],"local":"lon"}`,
	})
	read := func() overview.DrainReport {
		got := drainReports(p.Receiver)["k"]["ns1"]
		if got.Needed && got.At.IsZero() {
			t.Fatalf("the report is %+v, want it with the time of its arrival", got)
		}
		got.At = time.Time{}
		return got
	}
	fleettest.ExpectRead(t, send, read, report)
}

func TestSerialsOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	send := func() { sendSerials(p.Sender, 0x0102030405060708, map[string]*uint32{"a.": new(uint32(9))}) }
	p.ExpectBytes("serials", send, map[string]string{"a.": "\x01\x02\x03\x04\x05\x06\x07\x08" + "\x00\x00\x00\x09"})
	read := func() []control.FleetSerial {
		f := &control.Fleet{Servers: []control.FleetServer{{Serials: control.SerialsDiffer}}}
		receiver := &FleetReader{Fleet: p.Receiver, Snapshot: snapshot.NewCurrent()}
		receiver.addSerials(f, []fleet.Server{{Name: "ns1", Summary: fleet.Summary{Zones: 1, Serials: 0x0102030405060708}}})
		return f.Servers[0].OtherSerials
	}
	fleettest.ExpectRead(t, send, read, []control.FleetSerial{{Zone: "a.", There: new(uint32(9))}})
}

func TestRouteOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	sender := &Routing{Fleet: p.Sender}
	receiver := &Routing{Fleet: p.Receiver}
	for out, want := range map[bool]string{false: "", true: "out"} {
		send := func() { sender.sendRoute(out) }
		p.ExpectBytes("route", send, map[string]string{"route": want})
		fleettest.ExpectRead(t, send, receiver.noOtherRoutable, out)
	}
}
