// Package drill has geodns drill, which plans, runs and reports the simulated outage of a site.
package drill
