package region

import (
	"slices"
	"testing"
)

func TestFind(t *testing.T) {
	for _, tt := range [][4]string{
		{"US", "", "Washington", "WA"},
		{"US", "", "Washington, D.C.", "DC"},
		{"US", "", "West Virginia", "WV"},
		{"US", "OR", "Washington", ""},
		{"DE", "", "Bavaria", "BY"},
		{"DE", "", "Bayern", "BY"},
		{"DE", "", "State of Berlin", "BE"},
		{"DE", "", "Baden-Wurttemberg", "BW"},
		{"RU", "", "Moscow", "MOW"},
		{"RU", "", "Moscow Oblast", "MOS"},
		{"RU", "", "St.-Petersburg", "SPE"},
		{"AR", "", "Buenos Aires", "B"},
		{"AR", "", "Buenos Aires F.D.", "C"},
		{"MX", "", "Mexico City", "CMX"},
		{"MX", "", "México", "MEX"},
		{"ES", "", "Madrid", "MD"},
		{"ES", "MD", "Madrid", "M"},
		{"ES", "", "Valencia", "VC"},
		{"ID", "", "Jakarta", "JK"},
		{"IR", "", "Tehran", "23"},
		{"BG", "", "Sofia", "23"},
		{"CN", "", "Guangdong", "GD"},
		{"JP", "", "Tokyo", "13"},
		{"GB", "", "Wales", "WLS"},
		{"FR", "", "Bavaria", ""},
		{"DK", "", "Region", ""},
		{"VE", "", "-", ""},
	} {
		if got := Find(tt[0], tt[1], tt[2]); got != tt[3] {
			t.Errorf("Find(%q) = %q, want %q", tt[:3], got, tt[3])
		}
	}
}

func TestPath(t *testing.T) {
	if got := Path("GB", "WBK"); !slices.Equal(got, []string{"ENG", "WBK"}) || Known("GB", "XYZ") {
		t.Errorf("Path(GB, WBK) = %q and Known(GB, XYZ) = %t, want ENG WBK and false", got, Known("GB", "XYZ"))
	}
	for code, parent := range parents() {
		if parent != "" && !Known(code[0], parent) || len(Path(code[0], code[1])) > 3 {
			t.Errorf("%v has the parent %q, want a known one and at most 3 levels", code, parent)
		}
	}
}
