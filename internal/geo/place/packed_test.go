package place

import (
	"testing"
	"unsafe"
)

func TestPlacesTakeSixteenOctets(t *testing.T) {
	const n = 1100 // just past a doubling
	b := NewBuilder()
	for i := range uint32(n) {
		b.AddIPv4(i<<8, b.Place(Place{Country: "DE", Continent: "EU", Located: true, Lat: float64(i) / 100, ASN: i}))
	}
	table := b.Table()
	if size := cap(table.places) * int(unsafe.Sizeof(packed{})); size > 16*n*9/8 || len(table.cities) != 2 {
		t.Errorf("%d places take %d bytes and %d localities, want at most 18 bytes each and 2 localities", n, size, len(table.cities))
	}
}
