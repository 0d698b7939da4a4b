//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"geodns/internal/server/xdp"
)

const (
	// dnsAt is the offset of the DNS message in a frame.
	dnsAt = 14 + 20 + 8
	// burst is the usual number of queries per system call.
	burst = 32
	// delayEvery selects the responses whose delay is recorded.
	delayEvery = 64
	// queryCount gives each query of a workload its own ID.
	queryCount = 1 << 16
)

// generator sends queries and receives responses over AF_XDP, on one thread.
type generator struct {
	queue  *xdp.Queue
	link   link.Link // keeps the program attached
	free   []uint64  // frames for sending
	began  time.Time
	next   uint16
	names  int // see drawnNames
	burst  int // queries per system call
	sentAt [queryCount]time.Duration
}

// tally is the result of one load.
type tally struct {
	sent, responses int
	positive        int       // responses with an answer and without TC
	delays          []float64 // in milliseconds
}

// newGenerator takes over everything that an interface receives.
func newGenerator(name string) (*generator, error) {
	nic, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	memory, err := unix.Mmap(-1, 0, xdp.MemorySize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, err
	}
	g := &generator{began: time.Now()}
	if g.queue, err = xdp.OpenQueue(nic.Index, 0, memory, true); err != nil {
		return nil, err
	}
	for i := range uint64(xdp.Frames) {
		if i < 8*burst {
			g.free = append(g.free, i*xdp.FrameSize)
		} else {
			g.queue.Refill(i * xdp.FrameSize)
		}
	}
	sockets, err := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.XSKMap, KeySize: 4, ValueSize: 4, MaxEntries: 1})
	if err != nil {
		return nil, err
	}
	defer sockets.Close()
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.XDP, License: "Apache-2.0", Instructions: asm.Instructions{
		asm.LoadMapPtr(asm.R1, sockets.FD()), asm.Mov.Imm(asm.R2, 0), asm.Mov.Imm(asm.R3, 0), asm.FnRedirectMap.Call(), asm.Return(),
	}})
	if err != nil {
		return nil, err
	}
	defer program.Close()
	g.link, err = link.AttachXDP(link.XDPOptions{Program: program, Interface: nic.Index, Flags: link.XDPDriverMode})
	return g, errors.Join(err, sockets.Put(uint32(0), uint32(g.queue.FD())))
}

// run sends the queries in turn for a duration, at up to rate per second.
func (g *generator) run(queries [][]byte, rate int, duration time.Duration) (t tally) {
	start, interval := time.Since(g.began), time.Duration(g.burst)*time.Second/time.Duration(rate)
	g.receive(start, &tally{}) // left over from the last load
	t.delays = make([]float64, 0, int(duration/interval)+1)
	for now, due := start, start; now < start+duration; now = time.Since(g.began) {
		g.receive(now, &t)
		for address := range g.queue.Sent {
			g.free = append(g.free, address)
		}
		if now >= due && len(g.free) >= g.burst {
			g.send(queries, now)
			t.sent += g.burst
			// Catching up after a stall would only measure the server's buffer.
			due = max(due+interval, now-2*interval)
		}
		g.queue.Flush()
	}
	return t
}

func (g *generator) send(queries [][]byte, now time.Duration) {
	keep := len(g.free) - g.burst
	for _, address := range g.free[keep:] {
		f := xdp.Frame{Addr: address, Len: uint32(len(queries[g.next]))}
		copy(g.queue.Bytes(f), queries[g.next])
		if g.names > 0 {
			digits := g.queue.Bytes(f)[dnsAt+13:][:nameDigits]
			for i, n := nameDigits-1, rand.IntN(g.names); i >= 0; i, n = i-1, n/10 {
				digits[i] = '0' + byte(n%10)
			}
		}
		g.queue.Send(f)
		g.sentAt[g.next] = now
		g.next++
	}
	g.free = g.free[:keep]
}

func (g *generator) receive(now time.Duration, t *tally) {
	for range g.queue.Waiting() {
		f := g.queue.Receive()
		if b := g.queue.Bytes(f); len(b) >= dnsAt+12 && b[14+9] == unix.IPPROTO_UDP {
			const tc = 2
			if t.responses++; b[dnsAt+2]&tc == 0 && b[dnsAt+7] > 0 {
				t.positive++
			}
			if t.responses%delayEvery == 0 {
				t.delays = append(t.delays, (now-g.sentAt[binary.BigEndian.Uint16(b[dnsAt:])]).Seconds()*1000)
			}
		}
		g.queue.Refill(f.Addr)
	}
}
