package fleet

import (
	"errors"
	"net/netip"
)

// topicDirectMessage marks a message for one server. Releases without direct messages take it for a shared value.
const topicDirectMessage = "letter"

// topicCommand marks a message about a relayed command.
const topicCommand = "command"

// topicRecord marks a message about the history. It goes only to servers that have announced that they keep one.
const topicRecord = "record"

// These limit the messages that wait to be read. Later ones are dropped.
const (
	maxDirectMessages  = 16
	maxCommandMessages = 64
)

// maxDirectMessageSize leaves room for the envelope within maxStream.
const maxDirectMessageSize = 2 << 20

// ErrDirectMessageTooLarge means that a message was not sent because of its size.
var ErrDirectMessageTooLarge = errors.New("the message exceeds 2 MiB")

// DirectMessage is data that one server sent to this one alone.
type DirectMessage struct {
	From string
	Data []byte
}

// Send delivers up to 2 MiB to the server at an address, in an encrypted connection. A nil error does not
// prove that the message was read.
func (f *Fleet) Send(name string, at netip.AddrPort, data []byte) error {
	return f.sendDirectMessage(topicDirectMessage, name, at, data)
}

// SendCommand is like Send, for a message that arrives in Commands.
func (f *Fleet) SendCommand(name string, at netip.AddrPort, data []byte) error {
	if len(data) > maxDirectMessageSize {
		return ErrDirectMessageTooLarge
	}
	return f.sendDirectMessage(topicCommand, name, at, data)
}

// SendRecordMessage is like Send, for a message that arrives in RecordMessages.
func (f *Fleet) SendRecordMessage(name string, at netip.AddrPort, data []byte) error {
	return f.sendDirectMessage(topicRecord, name, at, data)
}

func (f *Fleet) sendDirectMessage(topic, name string, at netip.AddrPort, data []byte) error {
	var m message
	f.locked(func() {
		m = message{name: f.o.Name, boot: f.boot, sequence: f.sequence, topic: topic, values: [][]byte{data}}
	})
	return f.engine.SendReliable(nodeAt(name, at), m.encode())
}

// Inbox returns the messages that arrive.
func (f *Fleet) Inbox() <-chan DirectMessage { return f.messages }

// Commands returns the messages about relayed commands that arrive.
func (f *Fleet) Commands() <-chan DirectMessage { return f.commands }

// RecordMessages returns the messages about the history that arrive.
func (f *Fleet) RecordMessages() <-chan DirectMessage { return f.records }

// receiveDirectMessage queues a message. Fleet.mu is held.
func (p *peer) receiveDirectMessage(m *message, inbox chan<- DirectMessage) {
	if len(m.values) != 1 || p.replays(m) {
		return
	}
	select {
	case inbox <- DirectMessage{p.Name, m.values[0]}:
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
