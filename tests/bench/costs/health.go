//go:build linux

package main

// This file has the scenes with probes, and their nodes.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// node is a TCP server that geodns probes.
type node struct {
	port     int
	accepted atomic.Int64
	// kill closes the listener and all connections.
	kill func()
}

func (s *side) startNode(host string, port int, serve func(net.Conn)) *node {
	ctx, cancel := context.WithCancel(s.ctx)
	n := &node{port: port, kill: cancel}
	s.atEnd(cancel)
	listener, err := net.Listen("tcp4", net.JoinHostPort(host, fmt.Sprint(port)))
	if err != nil {
		s.err = cmp.Or(s.err, err)
		return n
	}
	n.kill = func() {
		_ = listener.Close() // first, so that geodns cannot connect again
		cancel()
	}
	s.atEnd(n.kill)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			n.accepted.Add(1)
			go func() {
				defer conn.Close()
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				serve(conn)
			}()
		}
	}()
	return n
}

func answerHTTP(conn net.Conn) {
	if _, err := conn.Read(make([]byte, 1024)); err == nil {
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nConnection: close\r\n\r\nok\n")
	}
}

func holdOpen(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) }

// probes measures HTTP probes of healthy nodes. The cost of a probe depends on how many share a wake-up,
// and that differs between two runs of one build. So each turn freezes the server until all probes are due.
func probes(s *side) (turn, error) {
	const nodes, interval = 250, time.Second
	var finished atomic.Int64
	web := s.startNode("0.0.0.0", newPort(), func(conn net.Conn) {
		answerHTTP(conn)
		holdOpen(conn)
		finished.Add(1)
	})
	s.writeZones(1, zoneHead+
		fmt.Sprintf("web._check TXT \"v=check1; type=http; port=%d; path=/; every=%v\"\n", web.port, interval)+
		"www._steer TXT \"v=steer1; answers=4; check=web\"\n"+
		repeat(nodes, func(i int) string { return fmt.Sprintf("www A 127.1.0.%d\n", 1+i) }))
	srv, err := s.start(noStore)
	if err != nil {
		return nil, err
	}
	return func() ([]float64, error) {
		if err := syscall.Kill(srv.pid, syscall.SIGSTOP); err != nil {
			return nil, err
		}
		s.sleep(interval)
		finished.Store(0)
		before := srv.cpu()
		if err := syscall.Kill(srv.pid, syscall.SIGCONT); err != nil {
			return nil, err
		}
		// On a loaded machine, the next probes are due before the server is idle.
		err := srv.await("a probe of each node", func() bool { return finished.Load() >= nodes })
		return []float64{us(srv.cpu()-before) / float64(finished.Load())}, err
	}, srv.await("the first probes", func() bool { return web.accepted.Load() > 2*nodes })
}

// failover kills a node in each turn, beside many zones whose failovers stay where they are.
// geodns holds a connection to the node, so it notices the failure at once.
func failover(s *side) (turn, error) {
	s.writeSteeredZones(manyZones)
	port := newPort()
	s.startNode("127.2.1.1", port, holdOpen)
	var victims [mostPairs]*node
	for i := range victims {
		host := fmt.Sprint("127.1.1.", 1+i)
		victims[i] = s.startNode(host, port, holdOpen)
		s.write(s.zoneFile(zoneName(i)), zoneHead+fmt.Sprintf(`www A %s
www A 127.2.1.1
www._steer TXT "v=steer1; policy=failover; order=lon,nyc; with=sites.example.; check=own"
own._check TXT "v=check1; type=tcp; port=%d; every=1m; fall=1; hold=yes"
`, host, port))
	}
	srv, err := s.serve(withStore, served(mainZone))
	killed := 0
	return func() ([]float64, error) {
		victim := victims[killed]
		name := "www." + zoneName(killed)
		killed++
		inUse := question{name: name, address: fmt.Sprint("127.1.1.", killed)}
		if err := srv.await("a probe of "+inUse.address, func() bool { return victim.accepted.Load() > 0 && srv.answers(inUse) }); err != nil {
			return nil, err
		}
		used, err := srv.cost(func() error {
			victim.kill()
			return srv.awaitAnswer(question{name: name, address: "127.2.1.1"})
		})
		return []float64{ms(used)}, err
	}, err
}

// idleHoster measures a server without queries or receivers, whose domains share two probed nodes. A turn is long
// enough to include a survey for incidents.
func idleHoster(s *side) (turn, error) {
	const domains = 600
	web := s.startNode("0.0.0.0", newPort(), answerHTTP)
	s.write(s.zoneFile("sites.example."), zoneHead+sites+fmt.Sprintf("web._check TXT \"v=check2; type=http; port=%d\"\n", web.port))
	s.writeZones(domains, zoneHead+`@ 30 ALIAS www
www A 127.1.0.1
www A 127.2.0.1
www._steer TXT "v=steer2; policy=nearest; with=sites.example.; check=web"
`)
	srv, err := s.serve(withStore+"dnssec: {resolver: off}\n", served(mainZone))
	s.sleep(time.Minute) // the first probes
	return func() ([]float64, error) {
		before, probed := srv.cpu(), web.accepted.Load()
		s.sleep(time.Minute)
		if web.accepted.Load() == probed {
			return nil, srv.failed(errors.New("no node was probed"))
		}
		return []float64{ms(srv.cpu() - before)}, nil
	}, err
}
