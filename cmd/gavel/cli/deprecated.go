package cli

// FarmUsage is the description of --farm in earlier releases.
//
// Deprecated: FarmFlag adds the flag with its description.
const FarmUsage = "which `FARM`: its directory, the --dir of gavel up or gavel cluster init, or its addresses, such as farm.example:7300 (default: $GAVEL_FARM, else ./farm, else that of gavel login)"
