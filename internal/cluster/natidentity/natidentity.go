// Package natidentity lets a server behind NAT find out which entry of fleet.servers it is.
//
// The server sends a call to the fleet address of each entry. A call holds a random token, and the name of the
// entry that it is sent to. The call that arrives back at the server therefore holds the server's own name.
// Many NATs do not loop traffic back, so a member that gets a call repeats it to all entries, once.
//
// Only a server with the fleet key can make a call, and calls go only to listed addresses.
package natidentity

import (
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/config"
)

// A call is a marker, a MAC of the rest, a token, a kind and a name. Different releases exchange it.
const (
	marker   = 'R' // the fleet's other packets begin with their encryption version
	macAt    = 1
	tokenAt  = macAt + sha256.Size
	kindAt   = tokenAt + len(token{})
	nameAt   = kindAt + 1
	maxCall  = 512
	original = 0
	repeated = 1
)

// callEvery is the interval between calls, which may be lost or come before the other members have started.
const callEvery = 250 * time.Millisecond

// ErrNoAnswer means that no call came back.
var ErrNoAnswer = errors.New("no other member has answered")

type token [16]byte

type call struct {
	token token
	kind  byte
	name  string
}

// Send sends one packet from the fleet's port.
type Send func(packet []byte, to netip.AddrPort) (int, error)

// IsCall reports whether a packet at the fleet's port is meant for Repeat.
func IsCall(packet []byte) bool { return len(packet) > nameAt && packet[0] == marker }

// Repeat passes another server's call on. It returns false if no key of the fleet has made the packet.
func Repeat(f *config.Fleet, packet []byte, send Send) bool {
	c, ok := open(f, packet)
	if ok && c.kind == original {
		callAll(f, call{token: c.token, kind: repeated}, send)
	}
	return ok
}

// Ask returns the name of the entry whose address leads to this machine. It waits until ctx is done, and
// repeats the calls of the members that are asking too. The fleet's port must be free.
func Ask(ctx context.Context, f *config.Fleet) (string, error) {
	conns, err := listen(f)
	if err != nil {
		return "", err
	}
	var own token
	_, _ = rand.Read(own[:]) // it never fails
	names := make(chan string, len(conns))
	var readers sync.WaitGroup
	defer readers.Wait()
	for _, conn := range conns {
		defer conn.Close()
		readers.Go(func() { await(f, conn, own, names) })
	}
	for {
		if !callAll(f, call{token: own, kind: original}, conns[0].WriteToUDPAddrPort) {
			return "", fmt.Errorf("%w, because this machine has no route to any", ErrNoAnswer)
		}
		select {
		case name := <-names:
			return name, nil
		case <-ctx.Done():
			return "", fmt.Errorf("%w at UDP port %d", ErrNoAnswer, f.Servers[0].Fleet.Port())
		case <-time.After(callEvery):
		}
	}
}

// listen opens each port that may be this server's. It fails only if none is free.
func listen(f *config.Fleet) (conns []*net.UDPConn, err error) {
	var all []netip.AddrPort
	for _, m := range f.Servers {
		all = lists.AppendNew(all, f.AnyAddress(m.Fleet.Port()))
	}
	if f.Listen.IsValid() {
		all = []netip.AddrPort{f.Listen}
	}
	for _, at := range all {
		var conn *net.UDPConn
		if conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at)); err == nil {
			conns = append(conns, conn)
		}
	}
	if len(conns) == 0 {
		return nil, fmt.Errorf("the other members cannot be asked: %w", err)
	}
	return conns, nil
}

// await reads calls until one has the token own, or conn is closed.
func await(f *config.Fleet, conn *net.UDPConn, own token, names chan<- string) {
	buf := make([]byte, maxCall)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		// A member with a newer list may send a name that this server's list lacks.
		if c, ok := open(f, buf[:n]); ok && c.token == own && f.Member(c.name) != nil {
			names <- c.name
			return
		}
		Repeat(f, buf[:n], conn.WriteToUDPAddrPort)
	}
}

// callAll sends c to each entry, with that entry's name. It returns false if nothing could be sent.
func callAll(f *config.Fleet, c call, send Send) (sent bool) {
	for _, m := range f.Servers {
		c.name = m.Name
		_, err := send(c.seal(f.Keys[0]), m.Fleet)
		sent = sent || err == nil
	}
	return sent
}

func (c call) seal(key config.Secret) []byte {
	body := slices.Concat(c.token[:], []byte{c.kind}, []byte(c.name))
	return slices.Concat([]byte{marker}, mac(key, body), body)
}

func open(f *config.Fleet, packet []byte) (call, bool) {
	made := func(key config.Secret) bool { return hmac.Equal(packet[macAt:tokenAt], mac(key, packet[tokenAt:])) }
	if !IsCall(packet) || !slices.ContainsFunc(f.Keys, made) {
		return call{}, false
	}
	return call{token: token(packet[tokenAt:kindAt]), kind: packet[kindAt], name: string(packet[nameAt:])}, true
}

func mac(fleetKey config.Secret, body []byte) []byte {
	key, _ := hkdf.Key(sha256.New, fleetKey.Reveal(), nil, "geodns roll call", sha256.Size) // the length is valid
	h := hmac.New(sha256.New, key)
	h.Write(body)
	return h.Sum(nil)
}
