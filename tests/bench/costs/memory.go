//go:build linux

package main

// This file measures the memory that a server keeps. The program's own pages do not count, because the kernel can drop them.

import (
	"fmt"
	"path/filepath"
	"strconv"
	"time"
)

// settledMemory measures a lone server that steers one name by place, probes two nodes and answers 50 queries a second.
func settledMemory(s *side) (turn, error) {
	const (
		interval = 20 * time.Millisecond
		// The runtime collects at least every two minutes, and the heap is largest just before that.
		settling = 4 * time.Minute
		turnTime = 20 * time.Second
	)
	web := s.startNode("0.0.0.0", newPort(), answerHTTP)
	s.writeZones(1, zoneHead+sites+fmt.Sprintf(`web._check TXT "v=check2; type=http; port=%d"
%s A 127.1.0.1
 A 127.2.0.1
%[2]s._steer TXT "v=steer2; policy=nearest; answers=1; check=web"
`, web.port, hostName(0)))
	srv, err := s.serve(limiting+withStore+"dnssec: {resolver: off}\n", served(mainZone))
	if err != nil {
		return nil, err
	}
	queries, err := steered.queries()
	if err != nil {
		return nil, err
	}
	measure := func() ([]float64, error) {
		c, err := overUDP(srv.address)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		if err := c.ask(queries[:1], pace{burst: 1, rounds: int(turnTime / interval), interval: interval}, steered.verify); err != nil {
			return nil, srv.failed(err)
		}
		mib, err := readAnonymousMemory(srv.pid)
		return []float64{mib}, err
	}
	for range settling / turnTime {
		if _, err := measure(); err != nil {
			return nil, err
		}
	}
	return measure, nil
}

// readAnonymousMemory returns the resident anonymous memory of a process and its children, in MiB.
func readAnonymousMemory(pid int) (mib float64, err error) {
	kib, err := readNumbers(fmt.Sprintf("/proc/%d/status", pid), "RssAnon:", 1)
	if err != nil {
		return 0, err
	}
	mib = float64(kib[0]) / 1024
	for _, child := range findChildren(pid) {
		more, _ := readAnonymousMemory(child) // a short-lived child, such as git, may have exited
		mib += more
	}
	return mib, nil
}

func findChildren(pid int) (children []int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, path := range paths {
		if parent, err := readNumbers(path, "PPid:", 1); err == nil && int(parent[0]) == pid {
			child, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			children = append(children, child)
		}
	}
	return children
}
