//go:build linux

package main

// This file has the scenes that start a new process in each turn.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"syscall"
	"time"
)

// starting returns a turn that measures a server from its start until it has answered the questions and is idle.
func (s *side) starting(config string, questions ...question) turn {
	return func() ([]float64, error) {
		srv, err := s.start(config)
		if err != nil {
			return nil, err
		}
		defer srv.stop()
		err = srv.finish(questions...)
		return []float64{ms(srv.cpu()), srv.peak()}, err
	}
}

func startLarge(s *side) (turn, error) {
	s.writeZones(1, hosts(manyRecords))
	return s.starting(noStore, served(mainZone)), nil
}

func startMany(s *side) (turn, error) {
	s.writeZones(manyZones, smallZone)
	return s.starting(noStore, served(zoneName(manyZones-1))), nil
}

func signLarge(s *side) (turn, error) {
	s.writeZones(1, hosts(signedNames))
	return s.starting(signing, allSigned(1)...), nil
}

func signMany(s *side) (turn, error) {
	s.writeZones(newZones, smallZone)
	return s.starting(signing, allSigned(newZones)...), nil
}

// startSteered also measures the first scrape of the metrics, which has to count all failovers.
func startSteered(s *side) (turn, error) {
	const zones = manyZones / 2
	s.writeZones(zones, zoneHead+sites+failoverName("db", 0, "ttl=5")+"www A 127.1.0.1\n A 127.2.0.1\nwww._steer TXT \"v=steer1; policy=nearest\"\n")
	counted := fmt.Sprintf("geodns_failovers{step=\"first\"} %d\n", zones)
	return func() ([]float64, error) {
		address := newAddress()
		metrics := newAddress()
		srv, err := s.startAt(address, fmt.Sprintf("listen: [%q]\nhttp: %q\n%s", address, metrics, noStore))
		if err != nil {
			return nil, err
		}
		defer srv.stop()
		if err := srv.finish(served(zoneName(zones - 1))); err != nil {
			return nil, err
		}
		costs := []float64{ms(srv.cpu()), srv.peak()}
		if err := srv.awaitCleanHeap(); err != nil {
			return nil, err
		}
		scrape, err := srv.cost(func() error {
			text, err := srv.request("tcp", metrics, http.MethodGet, "/metrics")
			if err == nil && !bytes.Contains(text, []byte(counted)) {
				return fmt.Errorf("the metrics lack the line %q", counted)
			}
			return err
		})
		return append(costs, ms(scrape)), err
	}, nil
}

// awaitCleanHeap waits until a server has collected the garbage of its start, which it does a second after it becomes idle.
// Otherwise the heap's size would decide whether the next piece of work pays for that collection.
func (s *server) awaitCleanHeap() error {
	s.sleep(2 * time.Second)
	return s.awaitIdle()
}

func check(s *side) (turn, error) {
	s.writeZones(1, hosts(manyRecords))
	return func() ([]float64, error) {
		cmd := exec.CommandContext(s.ctx, s.binary, "check", s.zoneFile(mainZone))
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("geodns check: %w\n%s", err, out)
		}
		return []float64{ms(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())}, nil
	}, s.err
}

// restart measures the work for which queries wait: the old process's exit, and the new one's way to its first answer.
func restart(s *side) (turn, error) {
	s.writeZones(1, smallZone)
	srv, err := s.serve(withStore, served(mainZone))
	return func() ([]float64, error) {
		before := srv.cpu()
		if err := syscall.Kill(srv.pid, syscall.SIGTERM); err != nil {
			return nil, err
		}
		if err := srv.awaitExit(); err != nil {
			return nil, err
		}
		used := srv.cpu() - before
		srv.kill()
		if err := srv.launch(); err != nil {
			return nil, err
		}
		if err := srv.awaitAnswer(served(mainZone)); err != nil {
			return nil, err
		}
		used += srv.cpu()
		return []float64{ms(used)}, srv.awaitIdle()
	}, err
}

// upgrade measures the work of both processes in geodns upgrade. Changes and failovers compete with that work.
func upgrade(s *side) (turn, error) {
	const zones = manyZones / 2
	s.writeSteeredZones(zones)
	last := served(zoneName(zones - 1))
	srv, err := s.serve(withStore, last)
	return func() ([]float64, error) {
		before := srv.cpu()
		body, err := srv.command(http.MethodPost, "/v1/upgrade")
		if err != nil {
			return nil, srv.failed(err)
		}
		var successor struct{ PID int }
		if err := json.Unmarshal(body, &successor); err != nil || successor.PID <= 1 {
			return nil, fmt.Errorf("the upgrade gave %q, want the new process's ID", body)
		}
		if err := srv.awaitExit(); err != nil {
			return nil, err
		}
		used := srv.cpu() - before
		srv.kill()
		srv.pid = successor.PID // this program, as process 1, has adopted it
		err = srv.finish(last)
		return []float64{ms(used + srv.cpu())}, err
	}, err
}

func (s *server) awaitExit() error {
	if err := s.await("its exit", s.exited); !s.exited() {
		return err
	}
	return nil
}
