package dnstap

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "github.com/dnstap/golang-dnstap"
	framestream "github.com/farsightsec/golang-framestream"
	"github.com/miekg/dns"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"geodns/internal/config"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	if !harness.Within(time.Minute, 2*time.Millisecond, done) {
		t.Fatal("timed out waiting for " + what)
	}
}

// running is a Log with the server log that it reports to.
type running struct {
	Log
	t        *testing.T
	mu       sync.Mutex
	messages bytes.Buffer
}

func (r *running) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.messages.Write(b)
}

func (r *running) awaitMessage(text string) {
	r.t.Helper()
	await(r.t, text, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return strings.Contains(r.messages.String(), text)
	})
}

func (r *running) awaitWritten(n uint64) {
	r.t.Helper()
	await(r.t, "the entries", func() bool { return r.written.Load() == n })
}

func start(t *testing.T, file, socket string) *running {
	r, c := &running{t: t}, config.Default().Dnstap
	c.File, c.Socket, c.MaxSize = file, socket, 8<<20
	r.Configure(c, "ns1", "geodns test", slog.New(slog.NewTextHandler(r, nil)))
	t.Cleanup(func() { r.Close(context.Background()) })
	return r
}

func (r *running) add(port, size int) {
	m := new(dns.Msg).SetQuestion("www.example.", dns.TypeA)
	r.Tap().Add(port, &Entry{Time: 1e18, Client: []byte{192, 0, 2, 1}, Port: uint16(port), Protocol: UDP, Response: must(m.Pack()), Extra: bytes.Repeat([]byte{' '}, size)})
}

// ports returns the client ports in a stream, as the library decodes it.
func ports(t *testing.T, stream io.Reader) (list []uint32) {
	r, err := framestream.NewReader(stream, &framestream.ReaderOptions{ContentTypes: [][]byte{pb.FSContentType}})
	for frame, n := make([]byte, 1<<17), 0; err == nil; {
		var d pb.Dnstap
		if n, err = r.ReadFrame(frame); err == nil {
			err = proto.Unmarshal(frame[:n], &d)
			list = append(list, d.GetMessage().GetQueryPort())
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	return list
}

func portsInFiles(t *testing.T, path string) (list []uint32, size int) {
	for _, file := range must(Files(path)) {
		data := must(os.ReadFile(file))
		list, size = append(list, ports(t, bytes.NewReader(data))...), size+len(data)
	}
	return list, size
}

// Frames decode to what the libraries would encode, with addresses masked by net/netip.
func TestFramesMatchTheLibrary(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := config.Dnstap{Sample: 1, MaskIPv4: 32, MaskIPv6: 128}
		if rapid.Bool().Draw(t, "masks") {
			c.MaskIPv4, c.MaskIPv6 = rapid.IntRange(0, 31).Draw(t, "mask4"), rapid.IntRange(0, 128).Draw(t, "mask6")
		}
		address := rapid.Custom(func(t *rapid.T) netip.Addr {
			n := rapid.SampledFrom([]int{4, 16}).Draw(t, "size")
			a, _ := netip.AddrFromSlice(rapid.SliceOfN(rapid.ByteMin(1), n, n).Draw(t, "octets"))
			return a
		})
		keeps := func(a netip.Addr) int { return map[bool]int{true: c.MaskIPv4, false: c.MaskIPv6}[a.Is4()] }
		client, subnet := address.Draw(t, "client"), address.Draw(t, "subnet")
		source, records, edns := rapid.IntRange(0, subnet.BitLen()).Draw(t, "source"), rapid.IntRange(0, 200).Draw(t, "records"), rapid.Bool().Draw(t, "edns")
		response := func(source int, cookie string) []byte {
			m := new(dns.Msg).SetQuestion("www.example.", dns.TypeA)
			for m.Id, m.Compress = 1, true; len(m.Answer) < records; {
				m.Answer = append(m.Answer, &dns.TXT{Hdr: dns.RR_Header{Name: "www.example.", Rrtype: dns.TypeTXT}, Txt: []string{strings.Repeat("x", records)}})
			}
			if edns {
				m.SetEdns0(1232, false).IsEdns0().Option = []dns.EDNS0{
					&dns.EDNS0_NSID{Code: dns.EDNS0NSID},
					&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: uint16(1 + subnet.BitLen()/128), SourceNetmask: uint8(source), Address: subnet.AsSlice()},
					&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: strings.Repeat(cookie, 48)},
				}
			}
			return must(m.Pack())
		}
		e := Entry{
			Time: rapid.Int64Min(0).Draw(t, "time"), Client: client.AsSlice(), Port: rapid.Uint16().Draw(t, "port"), Protocol: TLS,
			Zone: rapid.SampledFrom([][]byte{nil, {0}, []byte("\x07example\x00")}).Draw(t, "zone"), Response: response(source, "a"),
			Extra: rapid.SampledFrom([][]byte{nil, []byte("site=fra "), bytes.Repeat([]byte("a=b "), 50)}).Draw(t, "extra"),
		}
		want := &pb.Dnstap{Identity: []byte("ns1"), Type: pb.Dnstap_MESSAGE.Enum(), Message: &pb.Message{
			Type: pb.Message_AUTH_RESPONSE.Enum(), SocketFamily: pb.SocketFamily(1 + client.BitLen()/128).Enum(), SocketProtocol: TLS.Enum(),
			QueryAddress: must(client.Prefix(keeps(client))).Addr().AsSlice(), QueryPort: new(uint32(e.Port)), QueryZone: e.Zone,
			QueryTimeSec: new(uint64(e.Time / 1e9)), QueryTimeNsec: new(uint32(e.Time % 1e9)),
			ResponseTimeSec: new(uint64(e.Time / 1e9)), ResponseTimeNsec: new(uint32(e.Time % 1e9)),
			ResponseMessage: response(min(source, keeps(subnet)), map[bool]string{true: "0", false: "a"}[c.MaskIPv4 < 32]),
		}}
		extra := string(e.Extra)
		if _, bits, _ := strings.Cut(must(client.Prefix(keeps(client))).String(), "/"); keeps(client) < client.BitLen() {
			extra += "mask=" + bits
		}
		if extra != "" {
			want.Extra = []byte(strings.TrimSpace(extra))
		}
		tap, got := newTap(nil, c, "ns1", ""), new(pb.Dnstap)
		frame := tap.appendFrame(nil, &e)
		if err := proto.Unmarshal(frame[4:], got); err != nil || !proto.Equal(got, want) {
			t.Fatalf("%v\ngot  %v\nwant %v", err, got, want)
		}
		if !bytes.Equal(e.Response, response(source, "a")) || !bytes.Equal(e.Client, client.AsSlice()) {
			t.Fatal("masking changed what is sent")
		}
		if len(frame) > tap.maxFrame(&e) {
			t.Fatalf("the frame has %d octets, but only %d are reserved", len(frame), tap.maxFrame(&e))
		}
	})
}

func TestRotationKeepsTheNewestWithinTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "dnstap")
	r := start(t, path, "")
	const rounds, each = 12, 100
	for round := range rounds {
		for range each {
			r.add(round, 10_000)
		}
		r.awaitWritten(uint64((round + 1) * each))
	}
	r.Close(context.Background())
	<-r.writer.done
	list, size := portsInFiles(t, path)
	if size > 8<<20 || size < 6<<20 || list[0] == 0 || list[len(list)-1] != rounds-1 {
		t.Errorf("%d octets with the rounds %d to %d", size, list[0], list[len(list)-1])
	}
}

// The second writer keeps its entries until the first has finished, as in an upgrade.
func TestOneWriterAtATime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dnstap")
	old := start(t, path, "")
	old.add(1, 0)
	old.awaitWritten(1)
	next := start(t, path, "")
	next.add(3, 0)
	old.add(2, 0)
	old.awaitWritten(2)
	next.Stop()
	old.Stop()
	next.awaitWritten(1)
	if list, _ := portsInFiles(t, path); len(list) != 3 || list[0] != 1 || list[1] != 2 || list[2] != 3 {
		t.Errorf("got the entries %v", list)
	}
}

func TestFileChangedByOthers(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "dnstap")
	const precious = "listen: []\n"
	if err := os.WriteFile(path, []byte(precious), 0o600); err != nil {
		t.Fatal(err)
	}
	r := start(t, path, "")
	if r.awaitMessage("is not a dnstap file"); string(must(os.ReadFile(path))) != precious {
		t.Fatal("a foreign file was replaced")
	}
	truncate := func(path string) error { return os.Truncate(path, 0) }
	moveDirectory := func(path string) error { return os.Rename(filepath.Dir(path), filepath.Join(t.TempDir(), "old")) }
	for i, change := range []func(string) error{os.Remove, os.Remove, truncate, moveDirectory} {
		if err := change(path); err != nil {
			t.Fatal(err)
		}
		await(t, "a new file", func() bool { info, err := os.Stat(path); return err == nil && info.Size() > 0 })
		r.add(i, 0)
		r.awaitWritten(uint64(i + 1))
		if list, _ := portsInFiles(t, path); len(list) != 1 || list[0] != uint32(i) {
			t.Errorf("change %d: got the entries %v", i, list)
		}
	}
	r.awaitMessage("dnstap-recovered")
	if err := (&files{path: path}).open(t.Context()); !errors.Is(err, errInUse) {
		t.Errorf("a second writer in the new directory got %v", err)
	}
}

// A collector that never reads costs entries, and every entry is counted.
func TestStalledCollector(t *testing.T) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	r := start(t, "", l.Addr().String())
	conn := must(l.Accept())
	defer conn.Close()
	must(framestream.NewReader(conn, &framestream.ReaderOptions{ContentTypes: [][]byte{pb.FSContentType}, Bidirectional: true}))
	added := uint64(0)
	for ; r.dropped.Load() < 100; added++ {
		if r.add(1, 50_000); added > 1e5 {
			t.Fatal("nothing was dropped")
		}
	}
	_, _ = conn.Close(), l.Close()
	r.Close(context.Background())
	<-r.writer.done
	if written, dropped := r.Counts(); written+dropped != added {
		t.Errorf("%d entries were written and %d dropped, of %d", written, dropped, added)
	}
}

// Entries wait for a collector that restarts, and the failure is visible meanwhile.
func TestCollectorRestarts(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	dir := must(os.MkdirTemp("", "tap")) // t.TempDir is too long for a Unix socket
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "socket")
	accept := func() (net.Conn, *framestream.Reader) {
		l := must(net.Listen("unix", socket))
		defer l.Close()
		conn := must(l.Accept())
		return conn, must(framestream.NewReader(conn, &framestream.ReaderOptions{ContentTypes: [][]byte{pb.FSContentType}, Bidirectional: true}))
	}
	r := start(t, "", socket)
	await(t, "the failure", func() bool { return r.Err() != nil })
	conn, _ := accept()
	await(t, "the recovery", func() bool { return r.Err() == nil })
	_ = conn.Close()
	await(t, "the loss of the collector", func() bool { return r.Err() != nil })
	r.add(1, 0)
	conn, stream := accept()
	defer conn.Close()
	if _, err := stream.ReadFrame(make([]byte, 512)); err != nil || r.dropped.Load() > 0 {
		t.Errorf("%d entries were dropped: %v", r.dropped.Load(), err)
	}
}

// fstrm_capture receives the stream, also after its restart, and dnstap-read reads what it saved.
func TestFstrmCapture(t *testing.T) {
	needs.Programs(t, "fstrm_capture", "dnstap-read")
	t.Parallel()
	dir := must(os.MkdirTemp("", "tap")) // t.TempDir is too long for a Unix socket
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "socket")
	r := start(t, "", socket)
	r.awaitMessage("check that the collector is running")
	for _, name := range []string{"first", "second"} {
		file := filepath.Join(dir, name)
		capture := exec.Command("fstrm_capture", "-t", string(pb.FSContentType), "-u", socket, "-w", file)
		if err := capture.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = capture.Process.Kill() })
		await(t, "the capture", func() bool {
			r.add(4711, 1000)
			info, err := os.Stat(file)
			return err == nil && info.Size() > 10_000
		})
		_, _ = capture.Process.Signal(os.Interrupt), capture.Wait()
		if out, err := exec.Command("dnstap-read", file).CombinedOutput(); err != nil || !bytes.Contains(out, []byte("AR 192.0.2.1:4711")) || !bytes.Contains(out, []byte("www.example/IN/A")) {
			t.Fatalf("dnstap-read: %v\n%s", err, out)
		}
	}
}

func TestSampling(t *testing.T) {
	tap, n := newTap(nil, config.Dnstap{Sample: 8, MaskIPv4: 24, MaskIPv6: 128}, "", ""), 0
	for i := range uint64(1024) {
		if tap.Samples(i << 54) {
			n++
		}
	}
	if n != 128 || string(tap.notes[0]) != "sample=8 mask=24 " || string(tap.notes[1]) != "sample=8 " {
		t.Errorf("%d of 1024 were sampled, with the notes %q", n, tap.notes)
	}
}

// logrotate's copytruncate may empty the file between the check and a write.
func TestWriteAfterTruncation(t *testing.T) {
	f := &files{path: filepath.Join(t.TempDir(), "dnstap"), maxSize: 8 << 20}
	defer f.close()
	if err := errors.Join(f.open(t.Context()), os.Truncate(f.path, 0), f.write([]byte("\x00\x00\x00\x01x")), f.open(t.Context())); err != nil {
		t.Error(err)
	}
}
