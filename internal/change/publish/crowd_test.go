package publish_test

import (
	"encoding/binary"
	"testing"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

// Regression: every change scanned all served zones, so a catalog with 40,000 members blocked other
// work for most of a minute.
func TestChangeAmongMany(t *testing.T) {
	suite.Slow(t)
	quickest := func(zones int) time.Duration {
		p := publish.New(conditions.New(snapshot.NewCurrent(), conditions.Options{}), publish.Options{})
		apexes := make([]wire.Domain, zones)
		for i := range apexes {
			apexes[i] = wire.Domain(append(binary.BigEndian.AppendUint32([]byte{4}, uint32(i)), 0))
		}
		p.Vacate(apexes...)
		least := time.Hour
		for range 50 {
			start := time.Now()
			p.Vacate(apexes[0])
			least = min(least, time.Since(start))
		}
		return least
	}
	if few, many := quickest(1000), quickest(100_000); many > 20*few {
		t.Errorf("a change takes %v among 1,000 zones, and %v among 100,000", few, many)
	}
}
