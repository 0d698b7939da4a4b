package fleet

import (
	"errors"
	"net/netip"
)

// topicLetter marks a message for one server. Releases without letters take it for a shared value.
const topicLetter = "letter"

// topicCommand marks a letter about a relayed command. Release 1.2.0 ignores it, but takes any other letter for keys.
const topicCommand = "command"

// These limit the letters that wait to be read. Later ones are dropped.
const (
	maxLetters        = 16
	maxCommandLetters = 64
)

// maxLetterSize leaves room for the envelope within maxStream.
const maxLetterSize = 2 << 20

// ErrLetterTooLarge means that a letter was not sent because of its size.
var ErrLetterTooLarge = errors.New("the message exceeds 2 MiB")

// Letter is data that one server sent to this one alone.
type Letter struct {
	From string
	Data []byte
}

// Send delivers up to 2 MiB to the server at an address, in an encrypted connection. A nil error does not
// prove that the letter was read.
func (f *Fleet) Send(name string, at netip.AddrPort, data []byte) error {
	return f.sendLetter(topicLetter, name, at, data)
}

// SendCommand is like Send, for a letter that arrives in Commands.
func (f *Fleet) SendCommand(name string, at netip.AddrPort, data []byte) error {
	if len(data) > maxLetterSize {
		return ErrLetterTooLarge
	}
	return f.sendLetter(topicCommand, name, at, data)
}

func (f *Fleet) sendLetter(topic, name string, at netip.AddrPort, data []byte) error {
	var m message
	f.locked(func() {
		m = message{name: f.o.Name, boot: f.boot, sequence: f.sequence, topic: topic, values: [][]byte{data}}
	})
	return f.engine.SendReliable(nodeAt(name, at), m.encode())
}

// Inbox returns the letters that arrive.
func (f *Fleet) Inbox() <-chan Letter { return f.letters }

// Commands returns the letters about relayed commands that arrive.
func (f *Fleet) Commands() <-chan Letter { return f.commands }

// receiveLetter queues a letter. Fleet.mu is held.
func (p *peer) receiveLetter(m *message, inbox chan<- Letter) {
	if len(m.values) != 1 || p.replays(m) {
		return
	}
	select {
	case inbox <- Letter{p.Name, m.values[0]}:
	default:
	}
}

// Relayed returns the names of the peers that are heard only by way of a third server.
func (f *Fleet) Relayed() (names []string) {
	f.locked(func() {
		for _, p := range f.peers {
			if p.Heard && p.Relayed {
				names = append(names, p.Name)
			}
		}
	})
	return names
}
