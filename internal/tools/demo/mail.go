package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// sessionLimit leaves a person enough time to type a message.
const sessionLimit = 5 * time.Minute

// serveTCP handles the connections of l in the background. stop closes the listener and all connections.
func serveTCP(l net.Listener, handle func(net.Conn)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil {
				time.Sleep(100 * time.Millisecond) // probably out of file descriptors
				continue
			}
			go func() { // stop does not wait for it, because handle may need a lock that the caller of stop holds
				session, end := context.WithTimeout(ctx, sessionLimit)
				defer end()
				context.AfterFunc(session, func() { _ = conn.Close() })
				handle(conn)
			}()
		}
	})
	return func() {
		_ = l.Close()
		cancel()
		serving.Wait()
	}
}

// mailStage is the progress of an SMTP session.
type mailStage int

const (
	awaitsSender mailStage = iota
	awaitsRecipient
	awaitsData
	readsMessage
	closed
)

// speakSMTP runs one session of a node's mail server, which accepts every message and discards it.
func speakSMTP(conn io.ReadWriter, n node) {
	fmt.Fprintf(conn, "220 %s ESMTP\r\n", n.hostName())
	lines := bufio.NewScanner(conn)
	for stage := awaitsSender; stage != closed && lines.Scan(); {
		if stage == readsMessage && lines.Text() != "." {
			continue
		}
		var reply string
		reply, stage = answerSMTP(n, stage, lines.Text())
		fmt.Fprintf(conn, "%s\r\n", reply)
	}
}

// answerSMTP returns the reply to a command or to the end of a message, and the next stage.
func answerSMTP(n node, stage mailStage, line string) (string, mailStage) {
	if stage == readsMessage {
		return "250 The demo has discarded your message", awaitsSender
	}
	switch verb, _, _ := strings.Cut(strings.ToUpper(line), " "); verb {
	case "EHLO", "HELO", "RSET":
		return "250 " + n.hostName(), awaitsSender
	case "NOOP":
		return "250 OK", stage
	case "HELP": // what curl sends if it has no message
		return "214 " + n.greeting(), stage
	case "QUIT":
		return "221 Bye", closed
	case "MAIL":
		if stage == awaitsSender {
			return "250 OK", awaitsRecipient
		}
	case "RCPT":
		if stage != awaitsSender {
			return "250 OK", awaitsData
		}
	case "DATA":
		if stage == awaitsData {
			return "354 End the message with a dot on a line of its own", readsMessage
		}
	default:
		return "502 Command not implemented", stage
	}
	return "503 Send MAIL, RCPT and DATA in this order", stage
}
