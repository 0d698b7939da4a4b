package process

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxQueuedBytes has room for the lines of a start with 100,000 zones.
	maxQueuedBytes = 64 << 20

	// Flush gives up after flushPatience without progress, and after maxFlush in any case.
	flushPatience = time.Second
	maxFlush      = 5 * time.Second
	flushStep     = 50 * time.Millisecond
)

// LogQueue passes lines to a writer in the background, so that the server never waits for its log.
// A line is lost if the queue is full, or if the writer refuses it. An empty queue holds no memory.
type LogQueue struct {
	out      io.Writer
	maxBytes int

	logger   atomic.Pointer[slog.Logger] // reports lost lines; set by NewLogger
	lost     atomic.Uint64
	finished atomic.Uint64 // writes that have returned

	mu      sync.Mutex
	lines   [][]byte
	size    int           // the bytes in lines
	emptied chan struct{} // closed when writeLines ends; nil while it is not running

	// Only writeLines uses these.
	reported uint64 // the value of lost at the last report
	midLine  bool   // the log ends with a part of a line
}

// NewLogQueue returns a queue that writes to out. Call Flush before the process ends.
func NewLogQueue(out io.Writer) *LogQueue {
	return &LogQueue{out: out, maxBytes: maxQueuedBytes}
}

// Write queues one line. It never waits or fails.
func (q *LogQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size+len(line) > q.maxBytes {
		q.lost.Add(1)
		return len(line), nil
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.size += len(line)
	if q.emptied == nil {
		q.emptied = make(chan struct{})
		go q.writeLines()
	}
	return len(line), nil
}

// Lost returns the number of lines that were lost.
func (q *LogQueue) Lost() uint64 { return q.lost.Load() }

// writeLines empties the queue. Each line gets its own write, because two processes share the log during an upgrade.
func (q *LogQueue) writeLines() {
	for {
		line, ok := q.takeLine()
		if !ok {
			return
		}
		if err := q.writeLine(line); err != nil {
			q.lost.Add(1)
		} else {
			q.reportLoss()
		}
		q.finished.Add(1)
	}
}

// takeLine removes the oldest line. If there is none, writeLines must end.
func (q *LogQueue) takeLine() (line []byte, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		q.lines = nil
		close(q.emptied)
		q.emptied = nil
		return nil, false
	}
	line = q.lines[0]
	q.lines[0] = nil
	q.lines = q.lines[1:]
	q.size -= len(line)
	return line, true
}

func (q *LogQueue) writeLine(line []byte) error {
	if q.midLine { // a full disk has cut the previous line short
		line = append([]byte{'\n'}, line...)
	}
	n, err := q.out.Write(line)
	if n > 0 {
		q.midLine = err != nil && line[n-1] != '\n'
	}
	return err
}

// reportLoss logs the number of lines that were lost since the last report, once the report is sure to fit.
func (q *LogQueue) reportLoss() {
	total := q.lost.Load()
	logger := q.logger.Load()
	if total == q.reported || logger == nil || !q.hasRoom() {
		return
	}
	// An error appears at every log.level.
	logger.Error("log lines were lost, because the log did not accept them", "event", "log-lines-lost",
		"lines", total-q.reported, "total", total, "remedy", "check the program or the disk that receives the log")
	q.reported = total
}

func (q *LogQueue) hasRoom() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.size <= q.maxBytes/2
}

// Flush waits until the queue is empty, unless the log is stuck or too slow.
func (q *LogQueue) Flush() {
	q.mu.Lock()
	emptied := q.emptied
	q.mu.Unlock()
	if emptied == nil {
		return
	}
	deadline := time.After(maxFlush)
	// Steps are counted, so that a pause of the whole process does not look like a stuck log.
	for idle := time.Duration(0); idle < flushPatience; {
		before := q.finished.Load()
		select {
		case <-emptied:
			return
		case <-deadline:
			return
		case <-time.After(flushStep):
		}
		idle += flushStep
		if q.finished.Load() != before {
			idle = 0
		}
	}
}
