package place

import (
	"reflect"
	"testing"
)

func TestContents(t *testing.T) {
	b := NewBuilder()
	want := Place{Country: "GB", Continent: "EU", Subdivision: "ENG", Levels: "ENG WBK", ASN: 64500, Registered: true, Source: DatabaseSource(MaxDatabases - 1)}
	n := b.Place(want)
	table := b.Table()
	if got := table.Place(n); got != want || !got.Source.Global() {
		t.Errorf("%+v, want %+v", got, want)
	}
	has := &Contents{map[string]bool{"EU": true}, map[string]bool{"GB": true}, map[string]bool{"GB-ENG": true, "GB-WBK": true}, map[string]bool{"GB": true}, map[uint32]bool{64500: true}}
	if got := table.Contents(); !reflect.DeepEqual(got, has) || got != table.Contents() {
		t.Errorf("%+v, want %+v, computed once", got, has)
	}
}
