//go:build linux

package main

// This file has the scenes that send queries.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/tests/bench/everyday"
)

const (
	askedNames = 1024
	// Queries are sent in bursts, because the cost of waking the server would hide that of answering.
	burst = 32
	// rounds is how often a turn asks for each name.
	rounds = 8
	// limiting makes rate limiting treat loopback like any other network.
	limiting = "rrl: {exempt: []}\n"

	answerCountAt = 6 // the offset in a DNS message
)

// workload is a kind of answer.
type workload struct{ steered, signed bool }

var (
	plain   = workload{}
	steered = workload{steered: true}
	signed  = workload{signed: true}
)

func (w workload) writeZone(s *side) {
	text := hosts(askedNames)
	if w.steered {
		text = zoneHead + sites + repeat(askedNames, func(i int) string {
			return fmt.Sprintf("%s A 127.1.0.1\n A 127.2.0.1\n%[1]s._steer TXT \"v=steer1; policy=nearest; answers=1\"\n", hostName(i))
		})
	}
	s.writeZones(1, text)
}

func (w workload) serve(s *side) (*server, error) {
	w.writeZone(s)
	if w.signed {
		return s.serve(limiting+signing, allSigned(1)[0])
	}
	return s.serve(limiting+noStore, served(mainZone))
}

// queries returns a query for each name. All have the same length.
func (w workload) queries() ([][]byte, error) {
	queries := make([][]byte, askedNames)
	for i := range queries {
		m := new(dns.Msg).SetQuestion(hostName(i)+"."+mainZone, dns.TypeA).SetEdns0(1232, w.signed)
		if w.steered {
			subnet := &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(byte(60+i%40), byte(i*7), byte(i), 0)}
			m.IsEdns0().Option = []dns.EDNS0{subnet}
		}
		var err error
		if queries[i], err = m.Pack(); err != nil {
			return nil, err
		}
	}
	return queries, nil
}

// verify refuses errors and truncated responses, which are cheaper than answers.
func (w workload) verify(response []byte) error {
	want := 1
	if w.signed {
		want = 2
	}
	if len(response) < answerCountAt+2 || int(binary.BigEndian.Uint16(response[answerCountAt:])) != want {
		return fmt.Errorf("got the response %x, want %d records in its answer", response, want)
	}
	return nil
}

// client is a connection to a server.
type client struct {
	net.Conn
	send    func(queries [][]byte) error
	receive func() ([]byte, error)
}

// pace is how a turn sends its queries. interval is the mean time between two bursts, or 0 for no pause.
type pace struct {
	burst, rounds int
	interval      time.Duration
}

type connector func(address string) (*client, error)

func answers(w workload, connect connector) func(*side) (turn, error) {
	return func(s *side) (turn, error) {
		srv, err := w.serve(s)
		if err != nil {
			return nil, err
		}
		return w.askInTurns(srv, connect, pace{burst: burst, rounds: rounds})
	}
}

func (w workload) askInTurns(srv *server, connect connector, p pace) (turn, error) {
	queries, err := w.queries()
	return func() ([]float64, error) {
		c, err := connect(srv.address)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		used, err := srv.cost(func() error { return c.ask(queries, p, w.verify) })
		return []float64{us(used) / float64(p.rounds*askedNames)}, err
	}, err
}

func (c *client) ask(queries [][]byte, p pace, verify func([]byte) error) error {
	due := time.Now()
	_ = c.SetDeadline(due.Add(patience))
	for sent := 0; sent < p.rounds*len(queries); sent += p.burst {
		if wait := time.Until(due); wait > 0 {
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(wait))), nil) // time.Sleep would round up to a millisecond
		}
		due = due.Add(p.interval)
		if err := c.send(queries[sent%len(queries):][:p.burst]); err != nil {
			return err
		}
		for range p.burst {
			response, err := c.receive()
			if err != nil {
				return err
			}
			if err := verify(response); err != nil {
				return err
			}
		}
	}
	return nil
}

// singleAnswers includes the cost of waking the server, which is most of the cost at everyday rates.
func singleAnswers(s *side) (turn, error) {
	settings, err := everyday.ReadSettings(s.binary)
	if err != nil {
		return nil, err
	}
	steered.writeZone(s)
	srv, err := s.serve(settings+limiting+withStore, served(mainZone))
	if err != nil {
		return nil, err
	}
	return steered.askInTurns(srv, overUDP, pace{burst: 1, rounds: 1, interval: time.Second / everyday.Rate})
}

// overUDP sends each burst in one system call, from a random network in 127.0.0.0/8.
func overUDP(address string) (*client, error) {
	conn, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return nil, err
	}
	to := netip.MustParseAddrPort(address)
	send := func(queries [][]byte) error {
		source := [4]byte{127, byte(64 + rand.IntN(128)), byte(rand.IntN(256)), 1}
		if err := setSegmentSize(conn, len(queries[0])); err != nil {
			return err
		}
		_, _, err := conn.WriteMsgUDPAddrPort(bytes.Join(queries, nil), unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: source}), to)
		return err
	}
	buffer := make([]byte, 1500)
	receive := func() ([]byte, error) {
		n, err := conn.Read(buffer)
		return buffer[:n], err
	}
	return &client{conn, send, receive}, nil
}

func setSegmentSize(conn *net.UDPConn, size int) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_UDP, unix.UDP_SEGMENT, size) })
	return err
}

func overTCP(address string) (*client, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	send := func(queries [][]byte) error {
		var stream []byte
		for _, q := range queries {
			stream = append(binary.BigEndian.AppendUint16(stream, uint16(len(q))), q...)
		}
		_, err := conn.Write(stream)
		return err
	}
	reader := bufio.NewReaderSize(conn, dns.MaxMsgSize)
	buffer := make([]byte, dns.MaxMsgSize)
	receive := func() ([]byte, error) {
		if _, err := io.ReadFull(reader, buffer[:2]); err != nil {
			return nil, err
		}
		n, err := io.ReadFull(reader, buffer[:binary.BigEndian.Uint16(buffer)])
		return buffer[:n], err
	}
	return &client{conn, send, receive}, nil
}

// flood sends more queries than the server can answer. The cost of a response decides how fast the queue moves,
// and so how long good clients wait.
func flood(s *side) (turn, error) {
	const floodQueries = 100_000
	queries, err := plain.queries()
	if err != nil {
		return nil, err
	}
	srv, err := plain.serve(s)
	return func() ([]float64, error) {
		c, err := overUDP(srv.address)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		conn := c.Conn.(*net.UDPConn)
		_ = conn.SetReadBuffer(0) // the kernel drops the responses, and counts them
		used, err := srv.cost(func() error {
			for sent := 0; sent < floodQueries; sent += burst {
				if err := c.send(queries[sent%len(queries):][:burst]); err != nil {
					return err
				}
			}
			return nil
		})
		return []float64{us(used) / dropped(conn)}, err
	}, err
}

// dropped returns the number of packets that did not fit into a socket's buffer.
func dropped(conn *net.UDPConn) (packets float64) {
	local := fmt.Sprintf("00000000:%04X", conn.LocalAddr().(*net.UDPAddr).Port)
	table, _ := os.ReadFile("/proc/net/udp")
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); fields[1] == local {
			packets, _ = strconv.ParseFloat(fields[len(fields)-1], 64)
		}
	}
	return packets
}
