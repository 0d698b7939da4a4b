package record

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/packedjson"
	"geodns/internal/cluster/fleet"
)

// topicSum has the sum of a server's days. Only a server that shares it gets messages about the record.
var topicSum = fleet.Topic[uint64]{Name: "record-sum", Key: "sum"}

const (
	// shareEvery renews the sum before it expires.
	shareEvery = 10 * time.Second
	// askAgainAfter repairs a lost message.
	askAgainAfter = 20 * time.Second
	// replySize is the size of lines at which a reply ends. Compressed, it fits a direct message many times.
	replySize   = 1 << 20
	maxUnpacked = 64 << 20
)

// message is a request or a reply. Different releases exchange it as compressed JSON.
type message struct {
	// A request is for the lines of the day From and earlier. Sums describes the days that the sender has, and Has the
	// checksums of its lines of that day.
	From string            `json:"from,omitempty"`
	Sums map[string]uint64 `json:"sums,omitempty"`
	Has  []uint32          `json:"has,omitempty"`
	// A reply has lines by day. Next is the From of the next request, if the reply had no room for all.
	Lines map[string][]string `json:"lines,omitempty"`
	Next  string              `json:"next,omitempty"`
}

// Exchange keeps a server's archive equal to those of its fleet.
type Exchange struct {
	Archive *Archive
	Fleet   *fleet.Fleet

	asked map[string]request // the last, by server
}

type request struct {
	theirSum uint64
	at       time.Time
}

// ListCurrent returns the servers that are heard and keep a record, so that their last line is still true.
func (x *Exchange) ListCurrent() (names []string) {
	sums := topicSum.ByServer(x.Fleet)
	for _, s := range x.Fleet.Status().Servers {
		if _, keepsRecord := sums[s.Name]; keepsRecord && s.Heard && !s.Self {
			names = append(names, s.Name)
		}
	}
	return names
}

// Run exchanges lines until ctx is done.
func (x *Exchange) Run(ctx context.Context) {
	x.asked = map[string]request{}
	theirsChanged := x.Fleet.Changed(topicSum.Name)
	var sum, version uint64
	var renew <-chan time.Time
	for {
		if now := x.Archive.Version(); renew == nil || now != version {
			version, sum = now, 0
			for _, ofDay := range x.Archive.sumDays() {
				sum += ofDay
			}
			topicSum.Set(x.Fleet, sum)
			renew = due.After(shareEvery)
		}
		x.askOthers(sum)
		select {
		case <-ctx.Done():
			return
		case <-renew:
			topicSum.Set(x.Fleet, sum)
			renew = due.After(shareEvery)
		case <-x.Archive.changed:
		case <-theirsChanged:
		case in := <-x.Fleet.RecordMessages():
			x.receive(in)
		}
	}
}

func (x *Exchange) askOthers(ownSum uint64) {
	for server, sum := range topicSum.ByServer(x.Fleet) {
		last := x.asked[server]
		if sum != ownSum && x.Archive.hasRoom() && (sum != last.theirSum || time.Since(last.at) > askAgainAfter) {
			x.asked[server] = request{sum, time.Now()}
			x.send(server, x.Archive.request(TimeOf(time.Now()).day()))
		}
	}
}

func (x *Exchange) receive(in fleet.DirectMessage) {
	var m message
	d, err := packedjson.Unpack(in.Data, maxUnpacked)
	if err != nil || d.Decode(&m) != nil {
		return
	}
	if m.From != "" {
		if reply := x.Archive.reply(&m); len(reply.Lines) > 0 {
			x.send(in.From, reply)
		}
		return
	}
	x.Archive.merge(m.Lines)
	_ = x.Archive.flush() // the Recorder tries again, and logs a failure
	if isDay(m.Next) && x.Archive.hasRoom() {
		x.send(in.From, x.Archive.request(m.Next))
	}
}

// send does not wait, because a server that has just been lost would hold up the others, and a stop.
func (x *Exchange) send(to string, m *message) {
	for _, s := range x.Fleet.Status().Servers {
		if s.Name == to && s.Heard {
			data := packedjson.Pack(func(e *json.Encoder) error { return e.Encode(m) })
			go func() { _ = x.Fleet.SendRecordMessage(to, s.Address, data) }() // askAgainAfter repairs a loss
		}
	}
}

func (a *Archive) request(from string) *message {
	return &message{From: from, Sums: a.sumDays(), Has: slices.Collect(maps.Keys(a.readDay(from)))}
}

// reply returns the lines that the sender of a request may lack, the newest days first.
func (a *Archive) reply(request *message) *message {
	reply := &message{Lines: map[string][]string{}}
	sums := a.sumDays()
	size := 0
	for _, day := range slices.Backward(slices.Sorted(maps.Keys(sums))) {
		if day > request.From || sums[day] == request.Sums[day] {
			continue
		}
		lines := a.readDay(day)
		if day == request.From {
			for _, checksum := range request.Has {
				delete(lines, checksum)
			}
		}
		for _, t := range lines {
			if size >= replySize {
				reply.Next = day
				return reply
			}
			reply.Lines[day] = append(reply.Lines[day], string(t))
			size += len(t)
		}
	}
	return reply
}

// merge adds the lines that the archive lacks.
func (a *Archive) merge(byDay map[string][]string) {
	oldest := a.findOldestMonth(TimeOf(time.Now())) // the sender may not have pruned yet
	for day, lines := range byDay {
		if !isDay(day) || monthOf(day) < oldest {
			continue
		}
		known := a.readDay(day)
		var missing []text
		for _, line := range lines {
			if checksum, ok := text(line).checksum(); ok && known[checksum] == nil {
				missing = append(missing, text(line))
			}
		}
		if missing != nil {
			a.add(day, missing...)
		}
	}
}
