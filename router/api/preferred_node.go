package api

// HeaderPreferredNode is the response header that names the node at which writes need no forwarding. Its value is
// that node's [NodeAddress.HTTP]. A response to a POST request without the header withdraws the preference.
const HeaderPreferredNode = "X-Preferred-Node"
