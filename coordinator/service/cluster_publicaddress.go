package service

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
)

// Pages returns the scheme and host with which links to the farm's pages begin, or "" if there are no pages.
func (s *Server) Pages() string { return cmp.Or(s.PublicPages, farmtls.Pages(s.LogURL)) }

// ownEndpoint says how Bazel reaches this coordinator, and which certificates it is shown.
func (s *Server) ownEndpoint() *gavelv1.EndpointResponse {
	out := &gavelv1.EndpointResponse{Address: cmp.Or(s.PublicAddress, s.Address)}
	if s.Certificate != nil {
		out.Certificates = s.Certificate().Certificate
	}
	return out
}

// PeerCertificates returns the further certificates that a client may be shown at the farm's public address, because
// each coordinator makes its own. `missing` names the coordinators that did not answer, or lack this public address. It
// asks nobody if the farm has no public address.
func (s *Server) PeerCertificates(ctx context.Context) (certificates [][]byte, missing []string) {
	if s.PublicAddress == "" || s.Members == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	peers := s.Members.Others()
	answers := make([]*gavelv1.EndpointResponse, len(peers))
	var calls sync.WaitGroup
	for i, p := range peers {
		calls.Go(func() {
			answers[i], _ = gavelv1.NewTokensClient(p.Conn).Endpoint(ctx, &gavelv1.EndpointRequest{}) // nil after an error
		})
	}
	calls.Wait()
	own := s.ownEndpoint().Certificates
	for i, answer := range answers {
		if answer.GetAddress() != s.PublicAddress || len(answer.Certificates) == 0 {
			missing = append(missing, peers[i].Name)
			continue
		}
		leaf := answer.Certificates[0]
		if !slices.ContainsFunc(slices.Concat(own, certificates), func(known []byte) bool { return bytes.Equal(known, leaf) }) {
			certificates = append(certificates, leaf)
		}
	}
	return certificates, missing
}
