package embedded

import (
	"testing"
	"time"
)

func TestProberIntervalIsLinked(t *testing.T) {
	if want := 4 * time.Second; proberInterval != want {
		t.Errorf("proberInterval is %v, want etcd's default of %v; see how package rafthttp now paces its probes", proberInterval, want)
	}
}
