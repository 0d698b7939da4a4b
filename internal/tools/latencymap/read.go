package latencymap

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/geo"
)

const (
	maxLine = 64 << 10
	// maxNamed limits the bad lines that are named for each file.
	maxNamed = 5
	// maxLeading is the number of bad lines after which a file without a good one is refused.
	maxLeading = 10_000
)

// File describes what was read from a log.
type File struct {
	Good, Bad int
	// Warnings names the first bad lines, and doubts about the whole file.
	Warnings []string
}

// Read adds the samples in a site's log, which is nginx's or CSV. name is used in messages.
func (s *Samples) Read(site string, in io.Reader, name string) (f File, err error) {
	lines := bufio.NewScanner(bulkinput.Text(in))
	lines.Buffer(make([]byte, maxLine), maxLine)
	lines.Split(splitLines)
	format := format{splitter: new(geo.Splitter)}
	tiny, huge := 0, 0
	list := s.of(site)
	for number := 1; lines.Scan() && (f.Good > 0 || f.Bad < maxLeading); number++ {
		line := strings.TrimLeft(strings.TrimRight(lines.Text(), " \n"), " \ufeff")
		if strings.Trim(line, ",;\t\" ") == "" || line[0] == '#' {
			continue
		}
		if f.Good+f.Bad == 0 {
			format.guess(line)
		}
		client, ms, err := format.parse(line)
		switch {
		case err == nil:
			f.Good++
			if ms < 1 {
				tiny++
			} else if ms >= 1000 {
				huge++
			}
			*list = append(*list, pack(client, ms))
		case format.header(line):
			if f.Good == 0 {
				f = File{} // the lines above were titles
			}
		default:
			if f.Bad++; f.Bad <= maxNamed {
				f.Warnings = append(f.Warnings, fmt.Sprintf("%s:%d: %v", name, number, err))
			}
			if len(lines.Bytes()) == maxLine {
				number-- // the line continues
			}
		}
	}
	switch {
	case lines.Err() != nil:
		return f, fmt.Errorf("cannot read %s: %w", name, lines.Err())
	case f.Good == 0 && f.Bad > 0:
		return f, fmt.Errorf("no valid samples: %s", humanize.Text(f.Warnings[0]))
	case huge > f.Good/2 && format.separator != 0:
		return f, fmt.Errorf("%s: most times are above a second, so they seem to be microseconds, but CSV has milliseconds; "+
			"for nginx's $tcpinfo_rtt, put a space after the address", name)
	case tiny > f.Good/2:
		f.Warnings = append(f.Warnings,
			name+": most times are below 1 ms; measure where clients connect, not behind a proxy, and use CSV for milliseconds")
	}
	return f, nil
}

// splitLines splits after LF, and cuts lines that fill the buffer.
func splitLines(data []byte, atEOF bool) (int, []byte, error) {
	end := bytes.IndexByte(data, '\n') + 1
	switch {
	case end > 0:
	case len(data) == maxLine || (atEOF && len(data) > 0):
		end = len(data)
	default:
		return 0, nil, nil
	}
	return end, data[:end], nil
}

// format is a file's layout. Without a separator, it is nginx's.
type format struct {
	separator   byte
	client, rtt int // columns
	cells       []geo.Field
	splitter    *geo.Splitter
}

// guess recognises CSV without a header by its first line. Later lines don't count, because they may
// follow a header that names another unit.
func (f *format) guess(line string) {
	for _, separator := range []byte(",;") {
		csv := format{separator: separator, rtt: 1, splitter: f.splitter}
		if _, _, err := csv.parse(line); err == nil && len(csv.cells) == 2 {
			*f = csv
		}
	}
}

// header reports whether a line is a CSV header, and adopts its columns.
func (f *format) header(line string) bool {
	for _, separator := range []byte(",;\t|") {
		f.cells, _ = f.splitter.Cells(line, separator, f.cells)
		column := func(name string) int {
			return slices.IndexFunc(f.cells, func(c geo.Field) bool { return strings.EqualFold(headerPunctuation.Replace(c.Text), name) })
		}
		if client, rtt := column("client"), column("rttms"); client >= 0 && rtt >= 0 {
			f.separator = separator
			f.client = client
			f.rtt = rtt
			return true
		}
	}
	return false
}

var (
	headerPunctuation = strings.NewReplacer("_", "", "-", "", " ", "", "(", "", ")", "")

	errFormat = errors.New(`expected nginx's "$remote_addr $tcpinfo_rtt", an access log with rtt=$tcpinfo_rtt, ` +
		`JSON with remote_addr and tcpinfo_rtt, or CSV with the header client,rtt_ms`)
)

func (f *format) parse(line string) (client netip.Addr, ms float64, err error) {
	var address, rtt string
	if f.separator == 0 {
		if line[0] == '{' {
			address, rtt = nginxJSON(line)
		} else {
			address, line, _ = strings.Cut(line, " ")
			rtt = nginxRTT(line)
		}
		n, _ := strconv.ParseUint(rtt, 10, 32)
		ms = float64(n) / 1000
	} else if f.cells, _ = f.splitter.Cells(line, f.separator, f.cells); len(f.cells) > max(f.client, f.rtt) {
		address, rtt = f.cells[f.client].Text, f.cells[f.rtt].Text
		number := strings.TrimSpace(strings.TrimSuffix(rtt, "ms"))
		// In a comma-separated file, "1,234" may be a thousand.
		if _, fraction, _ := strings.Cut(number, ","); f.separator != ',' || len(fraction) != 3 {
			ms, _ = strconv.ParseFloat(strings.Replace(number, ",", ".", 1), 64)
		}
	}
	switch client = parseClient(address); {
	case rtt == "" && (f.separator == 0 || address == ""), f.separator == 0 && !client.IsValid():
		return client, 0, errFormat
	case !client.IsValid():
		return client, 0, fmt.Errorf("%.50q is not a valid IP address", address)
	case !(ms > 0 && ms <= 120_000):
		return client, 0,
			fmt.Errorf("%.50q is not a valid round-trip time; expected whole microseconds from nginx, or milliseconds in CSV", rtt)
	}
	return client, ms, nil
}

// nginxRTT finds the time in what follows the address: alone, after rtt=, or after the last quoted
// field. Quoted text comes from the client, and is never used.
func nginxRTT(rest string) string {
	rest = " " + rest
	for before := rest; ; {
		i := strings.LastIndex(before, "rtt=")
		if i < 0 {
			break
		}
		if before = rest[:i]; strings.Count(before, `"`)%2 == 0 && (rest[i-1] == ' ' || strings.HasSuffix(before, " tcpinfo_")) {
			value, _, _ := strings.Cut(rest[i+len("rtt="):], " ")
			return strings.Trim(value, `"`)
		}
	}
	if last := strings.TrimSpace(rest[strings.LastIndexByte(rest, '"')+1:]); !strings.Contains(last, " ") {
		return last
	}
	return ""
}

// nginxJSON returns the address and the time in a line of a log_format with escape=json.
func nginxJSON(line string) (address, rtt string) {
	var entry struct {
		RemoteAddr string          `json:"remote_addr"`
		ClientIP   string          `json:"client_ip"`
		TCPInfoRTT json.RawMessage `json:"tcpinfo_rtt"`
		Client     string
		RTT        json.RawMessage
	}
	_ = json.Unmarshal([]byte(line), &entry) // a field that is missing makes it a bad line
	return cmp.Or(entry.RemoteAddr, entry.ClientIP, entry.Client), strings.Trim(cmp.Or(string(entry.TCPInfoRTT), string(entry.RTT)), `"`)
}

// parseClient accepts an address, also with a port or a prefix length.
func parseClient(text string) netip.Addr {
	text, _, _ = strings.Cut(text, "/")
	a, err := netip.ParseAddr(text)
	if err != nil {
		at, _ := netip.ParseAddrPort(text)
		return at.Addr()
	}
	return a
}
