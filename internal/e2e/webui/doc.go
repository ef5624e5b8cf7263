// Package webui tests a coordinator's pages in Chromium. It has no code of its own, and nothing imports
// it. Its tests share one farm and one browser.
package webui
