//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	fleetKey = "MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDA="
	// A new fleet exchanges and checks its keys more often at first.
	fleetSettles = time.Minute
	// idlePeriod covers the period of nearly all background work.
	idlePeriod = 10 * time.Second
)

// idleFleet measures three signers that get neither queries nor changes.
func idleFleet(s *side) (turn, error) {
	s.writeZones(signedZones, smallZone)
	members, err := s.startFleet()
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		if err := m.awaitKeys(); err != nil {
			return nil, err
		}
	}
	s.sleep(fleetSettles)
	return func() ([]float64, error) {
		var used [len(members)]time.Duration
		for i, m := range members {
			used[i] = -m.cpu()
		}
		began := time.Now()
		s.sleep(idlePeriod)
		minutes := time.Since(began).Minutes()
		for i, m := range members {
			used[i] += m.cpu()
			// A server that has died is the cheapest of all.
			if err := m.awaitAnswer(allSigned(1)[0]); err != nil {
				return nil, err
			}
		}
		return []float64{ms(used[0]) / minutes, ms(used[1]+used[2]) / 2 / minutes}, nil
	}, nil
}

// startFleet starts three servers, and promotes the first.
func (s *side) startFleet() (members [3]*server, err error) {
	config := signing + noHTTP + "fleet:\n  key-file: fleet.key\n  servers:\n"
	var addresses [len(members)]string
	for i := range addresses {
		addresses[i] = fmt.Sprintf("127.0.0.%d:%d", i+1, newPort())
		config += fmt.Sprintf("    - {name: ns%d, site: s%[1]d, fleet: \"127.0.0.%[1]d:%d\", address: %q, signer: true}\n", i+1, newPort(), addresses[i])
	}
	for i, address := range addresses {
		if members[i], err = s.startAt(address, config, "--name", fmt.Sprint("ns", i+1)); err != nil {
			return members, err
		}
	}
	var out []byte
	if err := members[0].await("its promotion", func() bool {
		s.sleep(time.Second) // the members need time to meet, and each attempt costs a process
		out, err = exec.CommandContext(s.ctx, s.binary, "promote", "--config", members[0].file("geodns.yaml")).CombinedOutput()
		return err == nil
	}); err != nil {
		return members, fmt.Errorf("%w\ngeodns promote printed:\n%s", err, out)
	}
	return members, nil
}

// awaitKeys waits until a member serves all zones with signatures, and has their keys.
func (s *server) awaitKeys() error {
	for _, q := range allSigned(signedZones) {
		if err := s.awaitAnswer(q); err != nil {
			return err
		}
	}
	return s.await("the keys of all zones", func() bool {
		keys, _ := filepath.Glob(s.file("*/*.private"))
		return len(keys) >= signedZones
	})
}
