package dnstap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	pb "github.com/dnstap/golang-dnstap"
	framestream "github.com/farsightsec/golang-framestream"
)

// socket writes a log to a collector, as a bidirectional frame stream.
type socket struct {
	network, address string

	conn    net.Conn // nil while disconnected
	stream  *framestream.Writer
	unwatch func() bool
}

func (s *socket) open(ctx context.Context) error {
	if s.conn != nil {
		// A collector sends nothing unless it has gone. A write would find that out by losing entries.
		_ = s.conn.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, err := s.conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		s.disconnect()
	}
	conn, err := (&net.Dialer{Timeout: patience}).DialContext(ctx, s.network, s.address)
	if err != nil {
		return fmt.Errorf("%w; check that the collector is running", err)
	}
	s.conn, s.unwatch = conn, context.AfterFunc(ctx, func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	s.stream, err = framestream.NewWriter(conn, &framestream.WriterOptions{ContentTypes: [][]byte{pb.FSContentType}, Bidirectional: true})
	if err != nil {
		s.disconnect()
		return fmt.Errorf("no dnstap handshake from %s: %w", s.address, err)
	}
	return nil
}

func (s *socket) write(frames []byte) error {
	_ = s.conn.SetDeadline(time.Now().Add(patience))
	_, err := s.conn.Write(frames)
	if err != nil {
		s.disconnect() // the last frame may be incomplete
	}
	return err
}

func (s *socket) close() {
	if s.conn != nil {
		_ = s.conn.SetDeadline(time.Now().Add(time.Second))
		_ = s.stream.Close()
		s.disconnect()
	}
}

func (s *socket) disconnect() {
	s.unwatch()
	_ = s.conn.Close()
	s.conn = nil
}
