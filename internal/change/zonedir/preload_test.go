package zonedir

import "testing"

// A scan after Preload has the same results as one without, whatever happened in between.
func TestPreload(t *testing.T) {
	f := newFolder(t)
	for _, name := range []string{"same", "edited", "deleted"} {
		f.write(name+".example.zone", text(1, 1))
	}
	f.write("moved.example.zone", "$ORIGIN other.example.\n"+text(1, 1))
	f.write("include.example.zone", "$INCLUDE part\n")
	f.write("part", text(1, 1))
	f.must(f.dir.Preload())
	parsed := f.dir.preloaded[len(f.dir.preloaded)-1].Zone

	f.write("edited.example.zone", text(2, 1))
	f.write("part", text(3, 1))
	f.write("added.example.zone", text(4, 1))
	f.remove("deleted.example.zone")
	scan := func() string {
		f.dir.Expect("moved.example.zone", "\x05moved\x07example\x00", 0)
		return f.scan(ScanOptions{All: true})
	}
	got := scan()
	if f.served["same.example."] != parsed {
		t.Error("an unchanged file was parsed again")
	}
	f.dir = New(f.at)
	if want := scan(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
