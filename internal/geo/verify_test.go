package geo

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// These helpers encode values as in the MaxMind DB specification, for the files that mmdbwriter
// cannot produce.

func rawText(s string) string  { return string([]byte{0x40 | byte(len(s))}) + s }
func rawPointer(to int) string { return string([]byte{0x20 | byte(to>>8), byte(to)}) }
func rawMap(entries ...string) string {
	return string([]byte{0xe0 | byte(len(entries)/2)}) + strings.Join(entries, "")
}

const marker = "\xab\xcd\xefMaxMind.com"

// rawDatabase returns an IPv4 database of one node, whose left record is link, with the given data
// section. A link of 17 is the start of the data.
func rawDatabase(tb testing.TB, link uint32, data string) []byte {
	tb.Helper()
	file := write(tb, mmdbwriter.Options{IPVersion: 4, RecordSize: 32}, records{"0.0.0.0/1": object{}})
	tree := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, link), 1)
	return slices.Concat(tree, make([]byte, 16), []byte(data), file[bytes.LastIndex(file, []byte(marker)):])
}

// Other writers store keys and values by themselves, before or after the record.
func TestOtherWriters(t *testing.T) {
	key, value := rawText("country_code"), rawText("DE")
	for name, content := range map[string][]byte{
		"values first": rawDatabase(t, 17+16, key+value+rawMap(rawPointer(0), rawPointer(13))),
		"values last":  rawDatabase(t, 17, rawMap(rawPointer(5), rawPointer(18))+key+value),
		"unused data":  rawDatabase(t, 17, rawMap(key, value)+rawMap(key, rawText("FR"))),
	} {
		if table, err := readDatabase("f", Database, content, Options{}); err != nil || countryAt(table, "1.0.0.1") != "DE" {
			t.Errorf("%s: not located in DE; error %v", name, err)
		}
	}
}

// damagedDatabases returns files that must be refused, by the expected part of the message.
func damagedDatabases(tb testing.TB) map[string][][]byte {
	tb.Helper()
	good := rawMap(rawText("country_code"), rawText("DE"))
	beside := func(value string) []byte {
		return rawDatabase(tb, 17, rawMap(rawText("country_code"), rawText("DE"), rawText("x"), value))
	}
	edited := func(old, with string) []byte {
		return bytes.Replace(rawDatabase(tb, 17, good), []byte(old), []byte(with), 1)
	}
	// Each map points twice to the one before it, so the last expands to 2^40 values.
	bomb, last := rawMap(), 0
	for range 40 {
		bomb, last = bomb+rawMap(rawText("a"), rawPointer(last), rawText("b"), rawPointer(last)), len(bomb)
	}
	return map[string][][]byte{
		"nested too deeply": {beside(rawPointer(0)), beside(strings.Repeat("\x01\x04", 600) + good), rawDatabase(tb, 17+uint32(last), bomb)},
		"not valid UTF-8":   {beside(rawText("\xff")), beside(rawMap(rawText("\xff"), good))},
		"has a cycle":       {rawDatabase(tb, 0, good)},
		"separator":         {rawDatabase(tb, 2, good), rawDatabase(tb, 16, good)},
		"the stated size":   {edited("\x00\x00\x00"+good, "\x00\x00\x01"+good), edited("node_count\xc1\x01", "node_count\xc1\x02")},
		"unsupported": {
			edited("ip_version\xa1\x04", "ip_version\xa1\x05"), edited("major_version\xa1\x02", "major_version\xa1\x03"),
			edited("record_size\xa1\x20", "record_size\xa1\x10"),
		},
		"is corrupt": {
			rawDatabase(tb, 1<<32-1, good), rawDatabase(tb, 17+uint32(len(good)), good), // records beyond the data
			beside(rawPointer(2000)), beside(rawPointer(19)), // a pointer beyond the data, and one to itself
			beside("\x5f\xff\xff\xff"), beside("\x9f\xff\xff\xff"), // an oversized string, and oversized bytes
			beside("\xff\xff\xff\xff"), beside("\x1f\x04\xff\xff\xff"), // an oversized map, and an oversized array
			beside("\x63abc"), beside("\x00\x00"), beside(rawMap("\xa1\x01", good)), // a short double, zeros, a number as a key
		},
		"truncated or not a MaxMind database": {
			[]byte(marker), []byte(marker + "\x01\x03\x01"), []byte(marker + "\xff\xff\xff\xff"), edited("node_count\xc1\x01", "node_count\xc1\xff"),
		},
		"unknown record layout": {rawDatabase(tb, 17, rawText("text"))},
		"contains no countries": {write(tb, mmdbwriter.Options{}, records{"1.0.0.0/24": object{
			"is_anonymous": mmdbtype.Bool(true), "domain": str("example.net"), "raw": mmdbtype.Bytes{1}, "list": array{object{}, mmdbtype.Float32(1)},
		}})},
	}
}

// Damaged files and databases without locations are refused with the file name and a remedy.
func TestRefused(t *testing.T) {
	for want, list := range damagedDatabases(t) {
		for i, content := range list {
			name := fileOf(t, content)
			_, err := Load(Options{Databases: []string{name}})
			if err == nil || !strings.HasPrefix(err.Error(), name+": ") || !strings.Contains(err.Error(), want) ||
				!strings.HasSuffix(err.Error(), remedyDownload) && !strings.HasSuffix(err.Error(), remedyLayout) {
				t.Errorf("damaged file %d gave the error %v, want %q and a remedy", i, err, want)
			}
		}
	}
}
