// Package inspect has the commands that look into answers and alerts: explain, log and notifications.
package inspect
