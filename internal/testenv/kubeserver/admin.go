package kubeserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// Do sends a request as the administrator, and decodes the answer into out unless that is nil.
// A PATCH is a JSON merge patch.
func (s *Server) Do(method, path string, body []byte, out any) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, s.URL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	res, err := s.Admin.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	switch {
	case res.StatusCode/100 != 2:
		return fmt.Errorf("kubeserver: %s %s: %s: %s", method, path, res.Status, text)
	case err != nil || out == nil:
		return err
	}
	return json.Unmarshal(text, out)
}

// NewNamespace creates an empty namespace and returns its name.
func (s *Server) NewNamespace() (string, error) {
	name := "test-" + strings.ToLower(rand.Text()[:12])
	return name, s.Do(http.MethodPost, "/api/v1/namespaces", fmt.Appendf(nil, `{"metadata": {"name": %q}}`, name), nil)
}
