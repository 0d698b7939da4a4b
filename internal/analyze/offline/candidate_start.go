package offline

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"geodns/internal/analyze/check"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
)

// CheckMember returns the errors that geodns check --user would find once the commit is checked out. identify returns
// this machine's name in fleet.servers.
func (n Candidate) CheckMember(configuration string, identify func(*config.Config) (string, error)) error {
	failed := func(err error) error {
		return errors.New("the files in the repository fail the check:\n" + strings.ReplaceAll(err.Error(), n.c.tree, n.c.top))
	}
	cfg, err := config.LoadCopy(configuration, n.Locate)
	if err != nil {
		return failed(cmp.Or(n.checkZonesDirectory(configuration), err))
	}
	named := *cfg
	if named.Identity.IDServer, err = identify(cfg); err != nil {
		return err
	}
	c := configCheck{config: n.Locate(configuration)}
	c.start(&named, true)
	report, err := c.run(cfg, check.Options{NoWarnings: true})
	if err != nil {
		return failed(err)
	}
	var found []error
	for _, f := range report.Findings {
		if f.Severity == zonefile.Error && len(found) < humanize.MaxListed {
			found = append(found, fmt.Errorf("%s: %s", f.Pos, f.Text()))
		}
	}
	if len(found) > 0 {
		return failed(errors.Join(found...))
	}
	return nil
}
