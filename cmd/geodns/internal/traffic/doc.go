// Package traffic has the commands that move clients or the primary role: drain, undrain, failback, route and promote.
package traffic
