// Package presubmit guards the design: the order of the groups and services, the boundaries between packages, the purity
// of the query path, a tested remedy for each problem, and tests that wait for effects. It also tests the scripts.
// make lint and make test run it. Wording and length are left to review.
package presubmit
