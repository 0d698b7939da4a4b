package steertxt

import "testing"

func TestVerifyNo(t *testing.T) {
	for _, ct := range []CheckType{CheckHTTP, CheckHTTPS, CheckSMTP} {
		plain, _ := checkOf("check2", ct, "")
		c, problems := checkOf("check2", ct, "verify=no")
		if len(problems) > 0 || !c.AcceptsAnyCertificate() || plain.AcceptsAnyCertificate() {
			t.Errorf("type=%s: got problems %v, and accepts any certificate: %t; want none, and true only with the tag", ct, problems, c.AcceptsAnyCertificate())
		}
		if got, want := c.String(), plain.String(); got != want {
			t.Errorf("the canonical text is %q, want %q", got, want)
		}
	}
	for _, text := range []string{
		"v=check2; type=imap; verify=no", "v=check2; type=http; verify=yes", "v=check2; type=smtp; verify=yes",
	} {
		if _, problems := ParseCheck([]byte(text), Origin{Apex: apex}); !Failed(problems) {
			t.Errorf("%s: got %v, want an error", text, problems)
		}
	}
}
