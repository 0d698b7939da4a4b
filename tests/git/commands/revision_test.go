package commands

import "testing"

// A zones directory is judged with the built-in data. Only a limit fails on that.
func TestDirectoryBesideItsConfiguration(t *testing.T) {
	term := reviewRepository(t)
	term.Expect(`geodns diff zones zones 2>&1 | grep -c 'built-in data'; geodns diff zones zones >/dev/null 2>&1; echo $?`, "2\n0")
	term.Expect(`geodns diff zones zones --max-move 1% >/dev/null 2>&1; echo $?`, "1")
	term.Expect(`rm zones/*.expect; geodns test zones --record >/dev/null 2>&1 && geodns test zones >/dev/null 2>&1; echo $?`, "0")
}

// A hook sends its output to the pusher, so it must not quote files outside the revision.
func TestRevisionStaysInside(t *testing.T) {
	term := reviewRepository(t)
	term.Expect(`mkdir ../private; echo 'hunter2 hunter2 hunter2: hunter2' | tee ../private/x.zone > ../private/file; private=$(cd ../private; pwd)
git add . && git commit -qm first && git tag first
try() { git add . && git commit -qm change; { geodns test HEAD; geodns diff first HEAD; } >../out 2>&1; git reset -q --hard first; grep -c hunter2 ../out; grep -c -m1 "$1" ../out; }`, "")
	for change, message := range map[string]string{
		`ln -s $private/file zones/b.example.zone`:                                    "HEAD:zones/b.example.zone: the link leads outside",
		`ln -s ../../../../../../../../../..$private/file zones/b.example.zone`:       "the link leads outside",
		`ln -sf $private/file zones/example.org.expect`:                               "the link leads outside",
		`ln -sf $private/file geodns.yaml`:                                            "the link leads outside",
		`ln -sf $private/file own.csv`:                                                "the link leads outside",
		`rm -r zones; ln -s $private zones`:                                           "the link leads outside",
		`echo "\$INCLUDE $private/file" >> zones/example.org.zone`:                    "only files in the zones directory",
		`sed -i "s|own.csv|$private/file|" geodns.yaml`:                               "is outside the revision",
		`sed -i "s|own.csv|../../../../../../../../../..$private/file|" geodns.yaml`:  "is outside the revision",
		`sed -i "s|^keys.*|keys: [{file: $private/file}]|" geodns.yaml`:               "2 passed",
		`mv zones real; ln -s real zones; ln -s $private unrelated; ln -s gone stale`: "2 passed",
	} {
		term.Expect(change+"; try '"+message+"'", "0\n1")
	}
	// Files that are not committed come from the working tree, also from beside it.
	term.Expect(`mv geo.mmdb ..; sed -i 's|geo.mmdb|../geo.mmdb|' geodns.yaml; git commit -qam beside; geodns diff HEAD HEAD`, "No differences.")
	term.Expect(`geodns diff --no-secrets --config geodns.yaml first:geo.mmdb ../geo.mmdb 2>/dev/null`, "No differences.")
}
