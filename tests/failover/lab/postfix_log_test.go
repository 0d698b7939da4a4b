package lab

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// postfixStatus is the result of an attempt to deliver a message.
type postfixStatus string

const (
	postfixRelayed   postfixStatus = "sent" // to another instance
	postfixDelivered postfixStatus = "delivered"
	postfixDeferred  postfixStatus = "deferred"
	postfixBounced   postfixStatus = "bounced"
)

// postfixAttempt is what one instance did with one message.
type postfixAttempt struct {
	recipient string
	status    postfixStatus
	// tried lists the addresses that the instance connected to, successfully or not.
	tried []netip.Addr
	// result is the status with its reason.
	result string
}

var (
	postfixLine    = regexp.MustCompile(`postfix/(\w+)\[(\d+)\]: (.*)`)
	postfixFailure = regexp.MustCompile(`^connect to [^\[]*\[([^\]]+)\]:25: `)
	postfixResult  = regexp.MustCompile(`^\w+: to=<([^>]+)>, relay=(?:none|[^\[]*\[([^\]]+)\]:25), .*? status=((\w+) .*)`)
)

// postfixLog follows the log of one instance.
type postfixLog struct {
	file   string
	offset int64
	// failed has the failed connections of each process since its last result. Their lines name no message.
	failed map[string][]netip.Addr
}

func newPostfixLog(file string) *postfixLog {
	return &postfixLog{file: file, failed: map[string][]netip.Addr{}}
}

// read returns the attempts that were logged since the last call.
func (l *postfixLog) read() ([]postfixAttempt, error) {
	file, err := os.Open(l.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if _, err := file.Seek(l.offset, io.SeekStart); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, err
	}
	complete := text[:bytes.LastIndexByte(text, '\n')+1]
	l.offset += int64(len(complete))
	return l.parse(string(complete)), nil
}

func (l *postfixLog) parse(text string) []postfixAttempt {
	var attempts []postfixAttempt
	for line := range strings.Lines(text) {
		// Most lines are about probes, and the patterns are slow.
		if !strings.Contains(line, " status=") && !strings.Contains(line, " connect to ") {
			continue
		}
		parts := postfixLine.FindStringSubmatch(line)
		if parts == nil {
			continue
		}
		program, process, event := parts[1], parts[2], parts[3]
		if failure := postfixFailure.FindStringSubmatch(event); failure != nil {
			l.failed[process] = append(l.failed[process], netip.MustParseAddr(failure[1]))
			continue
		}
		result := postfixResult.FindStringSubmatch(event)
		if result == nil {
			continue
		}
		attempt := postfixAttempt{
			recipient: result[1],
			status:    postfixStatus(result[4]),
			tried:     l.failed[process],
			result:    result[3],
		}
		delete(l.failed, process)
		if relay := result[2]; relay != "" {
			attempt.tried = append(attempt.tried, netip.MustParseAddr(relay))
		}
		// The discard transport stands for the mailboxes.
		if program == "discard" {
			attempt.status = postfixDelivered
		}
		attempts = append(attempts, attempt)
	}
	return attempts
}

func TestPostfixLog(t *testing.T) {
	const text = `Jan 02 10:00:00 a postfix/smtp[7]: connect to mx1.example[192.0.2.1]:25: Connection refused
Jan 02 10:00:00 a postfix/smtp[8]: A1: to=<b@example>, relay=none, delay=0, dsn=5.4.6, status=bounced (mail for example loops back to myself)
Jan 02 10:00:00 a postfix/smtp[7]: A2: to=<r@example>, relay=mx2.example[2001:db8::2]:25, delay=0, dsn=2.0.0, status=sent (250 2.0.0 Ok)
Jan 02 10:00:00 a postfix/smtpd[9]: connect from unknown[192.0.2.53]
Jan 02 10:00:00 a postfix/smtp[7]: A3: to=<q@example>, relay=none, delay=0, dsn=4.4.3, status=deferred (Host or domain name not found)
Jan 02 10:00:00 a postfix/discard[6]: A4: to=<d@example>, relay=none, delay=0, dsn=2.0.0, status=sent (example)
`
	want := []postfixAttempt{
		{recipient: "b@example", status: postfixBounced},
		{recipient: "r@example", status: postfixRelayed, tried: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::2")}},
		{recipient: "q@example", status: postfixDeferred},
		{recipient: "d@example", status: postfixDelivered},
	}
	same := func(a, b postfixAttempt) bool {
		return a.recipient == b.recipient && a.status == b.status && slices.Equal(a.tried, b.tried)
	}
	if got := newPostfixLog("").parse(text); !slices.EqualFunc(got, want, same) {
		t.Errorf("parsed the log as %+v, want %+v", got, want)
	}
}
