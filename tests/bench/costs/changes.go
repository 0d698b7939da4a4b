//go:build linux

package main

// This file has the scenes that change or read the zones of a running server.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const (
	updateKey    = "farm."
	updateSecret = "MDEyMzQ1Njc4OWFiY2RlZg=="
	updating     = withStore + "limits: {updates-per-second: 1000000}\n" +
		"keys: [{name: " + updateKey + ", algorithm: hmac-sha256, secret: \"" + updateSecret + "\"}]\n" +
		"zone: {" + mainZone + ": {updates: [{key: " + updateKey + ", steering: true}]}}\n"
)

// update adds an address to a name in mainZone if step is even, and removes that address in the next step.
func (s *server) update(owner string, step int) error {
	header := dns.RR_Header{Name: owner + "." + mainZone, Rrtype: dns.TypeA, Ttl: 60}
	records := []dns.RR{&dns.A{Hdr: header, A: net.IPv4(127, 1, 10, byte(1+step/2%250))}}
	m := new(dns.Msg).SetUpdate(mainZone)
	if step%2 == 0 {
		m.Insert(records)
	} else {
		m.Remove(records)
	}
	if err := harness.SendUpdate(m, "udp", s.address, updateKey, updateSecret); err != nil {
		return fmt.Errorf("the update of %s failed: %w", header.Name, err)
	}
	return nil
}

// updateInLargeZone updates names that begin with prefix, in a zone of many names that begin with "steered".
func updateInLargeZone(prefix string) func(*side) (turn, error) {
	return func(s *side) (turn, error) {
		names := repeat(steeredNames, func(i int) string { return failoverName(fmt.Sprint("steered", i), i, "check=up") })
		s.writeZones(1, zoneHead+s.checkedSites()+names)
		return s.pacedUpdates(func(i int) string { return fmt.Sprint(prefix, i*7%steeredNames) })
	}
}

func updateAmongZones(s *side) (turn, error) {
	s.writeSteeredZones(manyZones)
	return s.pacedUpdates(func(int) string { return "steered0" })
}

// pacedUpdates sends 20 updates a second. At this rate, background work is not spread over many updates.
func (s *side) pacedUpdates(owner func(i int) string) (turn, error) {
	const updates, pause = 40, 50 * time.Millisecond
	srv, err := s.serve(updating, served(mainZone))
	if err != nil {
		return nil, err
	}
	step := 0
	return func() ([]float64, error) {
		used, err := srv.cost(func() error {
			for range updates {
				next := time.Now().Add(pause)
				if err := srv.update(owner(step/2), step); err != nil {
					return err
				}
				step++
				s.sleep(time.Until(next))
			}
			return nil
		})
		return []float64{ms(used) / updates}, err
	}, srv.update("first", 0) // the first update also stores the file
}

// updateBurst lets many clients update a small zone as fast as they can.
func updateBurst(s *side) (turn, error) {
	const clients, each = 64, 10
	s.writeZones(1, hosts(clients)) // in an empty zone, the removals would exceed shrink-limit
	srv, err := s.serve(updating, served(mainZone))
	return func() ([]float64, error) {
		used, err := srv.cost(func() error {
			var errs [clients]error
			var sending sync.WaitGroup
			for c := range clients {
				sending.Go(func() {
					for step := 0; step < each && errs[c] == nil; step++ {
						errs[c] = srv.update(hostName(c), step)
					}
				})
			}
			sending.Wait()
			return errors.Join(errs[:]...)
		})
		return []float64{ms(used) / (clients * each)}, err
	}, err
}

// fileEdit changes one address in a large file. The server raises the serial, and writes its journal.
func fileEdit(s *side) (turn, error) { return s.edits(withStore, func(int) int { return 1 }) }

// reload changes the serial too, on a server without a store.
func reload(s *side) (turn, error) { return s.edits(noStore, func(edit int) int { return 1 + edit }) }

func (s *side) edits(config string, serial func(edit int) int) (turn, error) {
	text := hosts(manyRecords)
	s.writeZones(1, text)
	srv, err := s.serve(config+"watch: off\n", served(mainZone))
	edit := 0
	return func() ([]float64, error) {
		edit++
		changed := question{name: hostName(7) + "." + mainZone, address: fmt.Sprintf("10.200.%d.%d", edit>>8, edit&255)}
		edited := strings.Replace(text, "10.0.0.7", changed.address, 1)
		s.writeZones(1, strings.Replace(edited, "hostmaster 1", fmt.Sprint("hostmaster ", serial(edit)), 1))
		used, err := srv.cost(func() error {
			if err := errors.Join(s.err, syscall.Kill(srv.pid, syscall.SIGHUP)); err != nil {
				return err
			}
			return srv.awaitAnswer(changed)
		})
		return []float64{ms(used)}, err
	}, err
}

func transfer(s *side) (turn, error) {
	s.writeZones(1, hosts(manyRecords))
	srv, err := s.serve(noStore+"transfer: {allow: [127.0.0.1]}\n", served(mainZone))
	return func() ([]float64, error) {
		const apexRecords = 4 // with the SOA at both ends
		used, err := srv.cost(func() error { return srv.fetch(manyRecords + apexRecords) })
		return []float64{ms(used)}, err
	}, err
}

// fetch transfers mainZone, and only counts its records.
func (s *server) fetch(want int) error {
	conn, err := dns.Dial("tcp", s.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if err := conn.WriteMsg(new(dns.Msg).SetAxfr(mainZone)); err != nil {
		return err
	}
	message := make([]byte, dns.MaxMsgSize)
	for got := 0; got < want; got += int(binary.BigEndian.Uint16(message[answerCountAt:])) {
		if _, err := conn.Read(message); err != nil {
			return fmt.Errorf("the transfer ended after %d of %d records: %w", got, want, err)
		}
	}
	return nil
}

func status(s *side) (turn, error) {
	const calls = 3
	s.writeSteeredZones(manyZones)
	srv, err := s.serve(withStore, served(zoneName(manyZones-1)))
	return func() ([]float64, error) {
		used, err := srv.cost(func() error {
			for range calls {
				if _, err := srv.command(http.MethodGet, "/v1/status?all=false"); err != nil {
					return err
				}
			}
			return nil
		})
		return []float64{ms(used) / calls}, err
	}, err
}
