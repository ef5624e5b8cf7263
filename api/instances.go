package api

// ImagesInstance is the REAPI instance name for the blobs of images.
// Coordinators keep them separate from the inputs and outputs of builds.
const ImagesInstance = "images"
