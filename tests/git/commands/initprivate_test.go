package commands

import "testing"

func TestInitPrivateDomain(t *testing.T) {
	term := inClone(t)
	term.Expect(initClone+"> /dev/null; git add .", "")
	for networks, passed := range map[string]string{"10.0.0.0/8": "4", `"fd00::1"`: "4", "": "2"} {
		term.Expect(`git clean -qf; git restore .; sed -i '/^zone:/a\  "*.internal.example": {query-allow: [`+networks+`]}' geodns.yaml`, "")
		term.Expect("geodns init lan.internal.example > /dev/null; geodns test 2>&1 | tail -1", passed+" passed, 0 failed, 0 skipped")
	}
}
