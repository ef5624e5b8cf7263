package api

// ImagesInstance is the REAPI instance name under which the blobs of container images are stored. Coordinators keep
// these blobs separate from the inputs and outputs of builds.
const ImagesInstance = "images"
