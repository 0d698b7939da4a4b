package process

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	sdjournal "github.com/coreos/go-systemd/v22/journal"
	"google.golang.org/grpc/grpclog"

	"geodns/internal/config"
)

// QueueStderr returns a queue for the server's log. If stderr is that of the process, the libraries use the queue too,
// and the process outlives the log's reader.
func QueueStderr(stderr io.Writer) *LogQueue {
	queue := NewLogQueue(stderr)
	if stderr != os.Stderr {
		return queue
	}
	// With signal.Ignore, the programs of checks and receivers would ignore SIGPIPE too.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	// net/http's client and etcd's client have only these global loggers.
	log.SetOutput(queue)
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, queue))
	return queue
}

// NewLogger returns a logger that writes to w as configured by c. The caller owns level, so that a
// reload can change it.
func NewLogger(w io.Writer, terminal bool, c config.Log, level *slog.LevelVar) *slog.Logger {
	level.Set(c.Level)
	logger := slog.New(newHandler(w, terminal, c.Format, level))
	if queue, ok := w.(*LogQueue); ok {
		queue.logger.Store(logger)
	}
	return logger
}

func newHandler(w io.Writer, terminal bool, format config.LogFormat, level slog.Leveler) slog.Handler {
	if isJournal(w) {
		w = journalWriter{w}
	}
	options := &slog.HandlerOptions{Level: level}
	if format == config.FormatText || (format == config.FormatAuto && terminal) {
		return slog.NewTextHandler(w, options)
	}
	return slog.NewJSONHandler(w, options)
}

// isJournal reports whether w is connected to systemd's journal.
func isJournal(w io.Writer) bool {
	if queue, ok := w.(*LogQueue); ok {
		w = queue.out
	}
	connected, _ := sdjournal.StderrIsJournalStream()
	return connected && w == os.Stderr
}

// journalWriter prefixes log lines with their priority (sd-daemon(3)), for journalctl -p.
type journalWriter struct{ io.Writer }

func (w journalWriter) Write(line []byte) (int, error) {
	// In both formats, only the time precedes the level.
	_, level, _ := strings.Cut(string(line), "level")
	priority := sdjournal.PriInfo
	switch level = strings.TrimLeft(level, `=":`); {
	case strings.HasPrefix(level, "ERROR"):
		priority = sdjournal.PriErr
	case strings.HasPrefix(level, "WARN"):
		priority = sdjournal.PriWarning
	}
	_, err := fmt.Fprintf(w.Writer, "<%d>%s", priority, line)
	return len(line), err
}

// AsErrors returns a writer for plain text, each line of which the journal files as an error. Any other log gets the text unchanged.
func (q *LogQueue) AsErrors() io.Writer {
	if isJournal(q) {
		return errorWriter{q}
	}
	return q
}

type errorWriter struct{ io.Writer }

func (w errorWriter) Write(text []byte) (int, error) {
	var marked []byte
	for line := range bytes.Lines(text) {
		marked = fmt.Appendf(marked, "<%d>%s", sdjournal.PriErr, line)
	}
	_, err := w.Writer.Write(marked)
	return len(text), err
}
