package bind

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate"
)

// head returns the start of a regular file, or nil.
func head(path string, size int64) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	data, _ := io.ReadAll(io.LimitReader(f, size))
	return data
}

// journalSerial returns the serial at the end of a journal (lib/dns/journal.c). The header has a
// title of 16 octets, and then the serial and offset of the first change and of the end.
func journalSerial(path string) (serial uint32, empty, ok bool) {
	h := head(path, 32)
	if len(h) < 32 || !strings.HasPrefix(string(h), ";BIND LOG V9") {
		return 0, false, false
	}
	return binary.BigEndian.Uint32(h[24:]), string(h[20:24]) == string(h[28:32]), true
}

// rawSerial returns the serial of a zone file in the raw format, version 1 (lib/dns/masterdump.c).
// After a header of 24 octets, each RRset has its length, class and type. An SOA ends with five numbers.
func rawSerial(data []byte) (serial uint32, ok bool) {
	if len(data) < 24 || string(data[:8]) != migrate.RawZone+"\x02\x00\x00\x00\x01" {
		return 0, false
	}
	for data = data[24:]; len(data) >= 20; {
		size := uint64(binary.BigEndian.Uint32(data))
		if size < 20 || size > uint64(len(data)) {
			break
		} else if wire.Type(binary.BigEndian.Uint16(data[6:])) == wire.TypeSOA {
			return binary.BigEndian.Uint32(data[size-20:]), true
		}
		data = data[size:]
	}
	return 0, false
}

// signedSerial returns the serial of the copy that inline signing serves, or nil if that is not found.
func (r *zoneReader) signedSerial(z *zone) *uint32 {
	path := r.file(z) + ".signed"
	serial, ok := rawSerial(head(path, 1<<20))
	if last, empty, found := journalSerial(path + ".jnl"); found && !empty && (!ok || wire.NewerSerial(last, serial)) {
		return &last
	} else if !ok {
		return nil
	}
	return &serial
}

// renumber notes a file's serial. If geodns signs the zone, it raises the serial beyond BIND's, so that
// secondaries fetch the new signatures.
func (d *dialect) renumber(word *string) {
	d.serial, _ = migrate.Seconds(*word)
	if d.served != nil && wire.NewerSerial(*d.served, d.serial) {
		*word = fmt.Sprint(*d.served + 1)
	} else if d.unsign {
		*word = fmt.Sprint(d.serial + 1)
	}
}

// raiseSerials passes the serials that BIND's secondaries have. Otherwise they would ignore an edit that is made before
// geodns first serves the zone. It raises those of all zones, so that zones that share a file go on sharing it.
func (p *peers) raiseSerials(zones []*zone) {
	for _, z := range zones {
		if z.renumbered != nil {
			z.renumbered.RaiseSerial()
			p.im.Note(p.top.at, "the serials were raised by one, so that your secondaries transfer the zones from geodns; "+
				"if you edit a zone on BIND after this, import again")
		}
	}
}

// reportSerial reports what secondaries of a zone that BIND signs may see.
func (r *zoneReader) reportSerial(z *zone, d *dialect) {
	if d.served == nil && !d.signed {
		r.im.Differs(z.at,
			"BIND serves a signed copy with a higher serial than the zone file has, and that copy (FILE.signed) was not found; "+
				"secondaries ignore geodns until you raise the serial in the new file above theirs")
	} else {
		r.im.Note(z.at,
			"the serial was raised above that of BIND's signed zone; "+
				"BIND raises its own whenever it signs, so import again just before you switch")
	}
}

// journal reports dynamic updates that BIND has not written to the zone file, which has this serial.
func (r *zoneReader) journal(z *zone, serial uint32) {
	path := r.file(z) + ".jnl"
	if s := z.get("journal"); s != nil {
		path = r.locate(s.word(1), s.at)
	}
	const remedy = `run "rndc sync -clean" and import again`
	if info, err := os.Stat(path); err != nil || info.Size() == 0 {
		return
	} else if last, empty, ok := journalSerial(path); !ok {
		r.im.Differs(z.at, "%s cannot be read, and may hold updates that are not in the zone file; "+remedy, path)
	} else if !empty && wire.NewerSerial(last, serial) {
		r.im.Differs(z.at, "%s has updates up to serial %d, but the zone file has serial %d; "+remedy, path, last, serial)
	}
}
