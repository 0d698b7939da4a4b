package fleet

import (
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestTopicLasts(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		brief := Topic[int]{Name: "t", Key: "brief", Lasts: 3 * time.Second}
		usual := Topic[int]{Name: "t", Key: "usual"}
		brief.Set(ns[2], 1, usual.Entry(2))
		sent := time.Now()
		for _, c := range []struct {
			after        time.Duration
			brief, usual map[string]int
		}{
			{2 * time.Second, map[string]int{"ns2": 1}, map[string]int{"ns2": 2}},
			{4 * time.Second, nil, map[string]int{"ns2": 2}},
			{29 * time.Second, nil, map[string]int{"ns2": 2}},
			{31 * time.Second, nil, nil},
		} {
			time.Sleep(time.Until(sent.Add(c.after)))
			if a, b := brief.ByServer(ns[1]), usual.ByServer(ns[1]); !maps.Equal(a, c.brief) || !maps.Equal(b, c.usual) {
				t.Errorf("after %v, the values are %v and %v, want %v and %v", c.after, a, b, c.brief, c.usual)
			}
		}
	})
}

func TestTopicIgnoresUnreadableValues(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		ns[2].Share("t", map[string][]byte{"good": []byte("1"), "bad": []byte("{")})
		time.Sleep(time.Second)
		if got := (Topic[int]{Name: "t"}).Heard(ns[1]); len(got) != 1 || got[0].Key != "good" || got[0].Value != 1 {
			t.Errorf("heard %+v, want only the value 1 under the key good", got)
		}
	})
}

// numberedValue differs with each decoding, even of the same bytes.
type numberedValue struct{ value, decoding int64 }

var decodings atomic.Int64

func (n *numberedValue) UnmarshalJSON(data []byte) (err error) {
	n.decoding = decodings.Add(1)
	n.value, err = strconv.ParseInt(string(data), 10, 64)
	return err
}

func TestDecodeOnce(t *testing.T) {
	decode := DecodeOnce[numberedValue]()
	read := func(value int64) numberedValue {
		t.Helper()
		got, ok := decode("key", strconv.AppendInt(nil, value, 10))
		if !ok || got.value != value {
			t.Fatalf("got %d and %v, want %d and true", got.value, ok, value)
		}
		return got
	}
	first := read(0)
	read(1)
	if again := read(0); again != first {
		t.Errorf("the same bytes gave %+v, want the first result, %+v", again, first)
	}
	for range 2 {
		if got, ok := decode("key", []byte("true")); ok {
			t.Errorf("an unreadable value gave %+v, want it refused", got)
		}
	}
	for i := range int64(maxDecoded) {
		read(2 + i)
	}
	if again := read(0); again == first {
		t.Errorf("after %d other values, got the first result, %+v, want it forgotten", maxDecoded, again)
	}
}

func TestLargeValueIsShortenedOrLogged(t *testing.T) {
	type note struct{ Text, Rest string }
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		topic := Topic[note]{Name: "t", Text: func(v *note) *string { return &v.Text }}
		long := "the cause" + strings.Repeat("<", MaxSharedSize)
		for range 2 {
			topic.SetEach(ns[2], map[string]note{"long text": {long, "kept"}, "long rest": {"", long}})
			time.Sleep(time.Second)
		}
		got := topic.Heard(ns[1])
		if len(got) != 1 || !strings.HasPrefix(got[0].Value.Text, "the cause") || got[0].Value.Rest != "kept" {
			t.Errorf("heard %+v, want one value, with the beginning of its text and all of the rest", got)
		}
		if ns[2].logged(`fleet-value-too-large value="t long rest"`) != 1 {
			t.Errorf("want one warning that names the key long rest, but the log is:\n%s", &ns[2].log)
		}
	})
}
