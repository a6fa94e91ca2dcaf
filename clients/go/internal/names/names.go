// Package names fits texts into the cluster's limits.
package names

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// Shortened fits a name into 100 bytes, in the same way as the cluster and the other libraries.
func Shortened(name string) string {
	if len(name) <= 100 {
		return name
	}
	return fmt.Sprintf("%s#%x", strings.ToValidUTF8(name[:35], ""), sha256.Sum256([]byte(name)))
}
