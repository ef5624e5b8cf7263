package api

import gavelv1 "gavel/api/gavel/v1"

// Window makes the calls of the service for a coordinator's pages.
func (c *Client) Window() gavelv1.WindowClient { return gavelv1.NewWindowClient(c.conn) }
