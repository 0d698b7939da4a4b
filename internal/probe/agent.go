package probe

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"geodns/internal/limit"
)

const (
	// maxAgent is the maximum size of an agent's reply, in bytes. HAProxy's limit is lower.
	maxAgent = 1024
	// maxWeight is the highest percentage an agent may request.
	maxWeight = 1000
)

// Agent performs an HAProxy agent-check: the agent sends one line unprompted, then closes.
func (r *attempt) Agent() (string, error) {
	c, err := r.dial(maxAgent)
	if err != nil {
		return "", err
	}
	line, err := agentLine(bufio.NewReaderSize(c, maxAgent))
	var tooLarge sizeLimitError
	switch {
	case errors.As(err, &tooLarge):
		r.t.Reached.Add(limit.ProbeData)
		return "", fmt.Errorf("the agent sent more than %d bytes", maxAgent)
	case err != nil:
		return "", r.failed("waiting for the agent's reply", err)
	}
	return r.applyAgentLine(line)
}

// agentLine reads up to a line feed, a carriage return or EOF.
func agentLine(br *bufio.Reader) (string, error) {
	var b []byte
	for {
		c, err := br.ReadByte()
		switch {
		case err == io.EOF && len(b) > 0, err == nil && (c == '\n' || c == '\r'):
			return string(b), nil
		case err != nil:
			return "", err
		}
		b = append(b, c)
	}
}

// applyAgentLine interprets an agent's reply: keywords from the HAProxy manual ("agent-check")
// separated by commas or blanks, then an optional description after #.
func (r *attempt) applyAgentLine(line string) (string, error) {
	words, why, _ := strings.Cut(line, "#")
	up, understood := true, false
	for _, w := range strings.FieldsFunc(words, func(c rune) bool { return c == ' ' || c == ',' || c == '\t' }) {
		known := true
		switch w = strings.ToLower(w); {
		case w == "up", w == "ready":
		case w == "down", w == "fail", w == "failed", w == "stopped", w == "maint":
			up = false
		case w == "drain":
			r.res.Drain = true
		case strings.HasSuffix(w, "%"):
			known = r.setWeight(w)
		default:
			// Ignore maxconn:30 and keywords from later HAProxy versions.
			known = false
		}
		understood = understood || known
	}
	said := strings.TrimSpace(words)
	if why = strings.TrimSpace(why); why != "" {
		said += ": " + why
	}
	switch {
	case !understood:
		return "", fmt.Errorf("unrecognised status %q; expected up, ready, down, fail, stopped, maint, drain or a percentage", line)
	case !up:
		return "", fmt.Errorf("reported %s", said)
	}
	return "reported " + said, nil
}

// setWeight parses a weight such as "50%" into the result and reports whether it is valid.
func (r *attempt) setWeight(w string) bool {
	n, err := strconv.ParseUint(strings.TrimSuffix(w, "%"), 10, 16)
	if err != nil || n > maxWeight {
		return false
	}
	r.res.Weight = int(n)
	// As in HAProxy, a weight of 0% means drain.
	r.res.Drain = r.res.Drain || n == 0
	return true
}
