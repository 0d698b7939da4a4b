package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestRun(t *testing.T) {
	dir := t.TempDir()
	out := filepath.Join(dir, "out")
	if run(dir, out) == nil {
		t.Error("run succeeded without its source files, want an error")
	}
	err := os.CopyFS(dir, fstest.MapFS{
		"supplemental/subdivisions.xml": {Data: []byte(`<d><subdivisionContainment><subgroup type="gbwls" contains="gbcrf"/>
			<subgroup type="AR" contains="arc"/><subgroup type="IR" contains="ir07"/></subdivisionContainment></d>`)},
		"supplemental/supplementalData.xml": {Data: []byte(`<d><territoryInfo><territory type="AR"><languagePopulation type="es" officialStatus="official"/>
			<languagePopulation type="gn" officialStatus="official"/></territory></territoryInfo></d>`)},
		"subdivisions/en.xml": {Data: []byte(`<ldml><localeDisplayNames><subdivisions><subdivision type="gbcrf">Cardiff²</subdivision>
			<subdivision type="arc">Buenos Aires</subdivision><subdivision type="ir07">Tehran</subdivision></subdivisions></localeDisplayNames></ldml>`)},
		"subdivisions/es.xml": {Data: []byte(`<ldml><localeDisplayNames><subdivisions><subdivision type="gbcrf">Otro</subdivision>
			<subdivision type="arc">Ciudad</subdivision></subdivisions></localeDisplayNames></ldml>`)},
	})
	if err == nil {
		err = run(dir, out)
	}
	got, _ := os.ReadFile(out)
	if want := "AR-C\t\tCiudad\tBuenos Aires F.D.\nGB-CRF\tWLS\tCardiff\nIR-07\t\tFars\n"; err != nil || string(got) != want {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}
