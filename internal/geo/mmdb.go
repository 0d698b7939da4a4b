package geo

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"
	"github.com/oschwald/maxminddb-golang/v2/mmdbdata"

	"geodns/internal/geo/place"
)

// Advice appended to database errors.
const (
	remedyDownload = "; download it again, or restore the previous file"
	remedyLayout   = "; use a database with the City, Country, ASN, ISP or Enterprise layout, or one with a top-level country_code field"
)

// readDatabase builds a Table from a database's content. name is used only in the Table's Info.
// Errors describe the problem and the remedy, but do not name the file.
func readDatabase(name string, source Source, content []byte, o Options) (t *Table, err error) {
	// Do not let a corrupt file crash the server, even if it gets past validation.
	defer func() {
		if r := recover(); r != nil {
			t = nil
			err = fmt.Errorf("the database is malformed (%v)%s", r, remedyDownload)
		}
	}()
	if len(content) == 0 {
		return nil, errors.New("the file is empty" + remedyDownload)
	}
	reader, err := maxminddb.OpenBytes(content)
	if err != nil {
		return nil, fmt.Errorf("the file is truncated or not a MaxMind database (%w)%s", err, remedyDownload)
	}
	section, err := dataSection(content, &reader.Metadata)
	if err != nil {
		return nil, fmt.Errorf("the database is corrupt (%w)%s", err, remedyDownload)
	}
	nodes, size := reader.Metadata.NodeCount, reader.Metadata.RecordSize
	d := decoder{
		Options: o, Builder: o.builder(), source: source, data: mmdbdata.NewDecoder(section, 0, mmdbdata.WithStringCache()),
		places: map[uint32]uint32{}, codes: codeCache{}, verifier: verifier{left: maxWorkPerByte * len(content)},
	}
	tree := tree{content: content, nodes: uint32(nodes), record: size, onlyFour: reader.Metadata.IPVersion == 4}
	if !o.withoutRanges {
		d.Reserve(tree.countRanges())
	}
	err = tree.walk(d.leaf)
	switch _, otherLayout := errors.AsType[mmdbdata.UnexpectedKindError](err); {
	case otherLayout:
		return nil, fmt.Errorf("the database (type %q) has an unknown record layout (%w)%s",
			clip(reader.Metadata.DatabaseType), err, remedyLayout)
	case err != nil:
		return nil, fmt.Errorf("the database is corrupt (%w)%s", err, remedyDownload)
	case d.Len() == 1:
		return nil, fmt.Errorf("the database (type %q) contains no countries, coordinates or AS numbers%s",
			clip(reader.Metadata.DatabaseType), remedyLayout)
	}
	info := Info{
		Source: source, File: name, Type: clip(reader.Metadata.DatabaseType),
		Built: buildTime(reader.Metadata.BuildEpoch), Networks: tree.networks,
	}
	return d.Table(info), nil
}

// buildTime converts a database's build timestamp. It returns the zero time if the date is
// implausible.
func buildTime(epoch uint) time.Time {
	const year9999 = 253402300799
	if epoch == 0 || epoch > year9999 {
		return time.Time{}
	}
	return time.Unix(int64(epoch), 0).UTC()
}

// decoder converts search tree leaves to Table ranges.
type decoder struct {
	Options
	*place.Builder
	data     *mmdbdata.Decoder
	places   map[uint32]uint32 // place numbers by record offset
	source   Source
	verifier verifier
	codes    codeCache
	record   record
}

// noRecord is the sentinel offset for a leaf that has no data.
const noRecord = math.MaxUint32

// leaf adds a range to the Table. offset locates its record in the data section.
func (d *decoder) leaf(four bool, first place.Key, offset uint32) error {
	var at uint32
	var err error
	if offset != noRecord {
		at, err = d.placeAt(offset)
	}
	if !d.withoutRanges {
		d.Add(four, first, at)
	}
	return err
}

// placeAt returns the place number for the record at offset, caching the result.
func (d *decoder) placeAt(offset uint32) (uint32, error) {
	n, known := d.places[offset]
	if known {
		return n, nil
	}
	at := d.data.CursorAt(uint(offset))
	if _, err := d.verifier.value(at, 0); err != nil {
		return 0, errors.New(err.Error()) // Even an unexpected kind means damage here, not another layout.
	}
	if err := d.record.read(at); err != nil {
		return 0, err
	}
	if p := d.normalise(d.record.place(d.source, d.codes)); hasData(&p) {
		n = d.Place(p)
	}
	d.places[offset] = n
	return n, nil
}
