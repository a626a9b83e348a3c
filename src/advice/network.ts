// Advice for when a peer cannot reach another peer, or cannot be reached from outside its network.

export const checkProvider = "Is the peer that has it running and connected ('potluck peers')?"

export const seeDoctor = "'potluck doctor' says more"

export const listen =
  "To accept direct connections, this peer needs an address to listen on ('potluck start --listen ADDRESS')"

export function makeOneReachable(port: number): string {
  return `To connect across NAT routers, a private cluster needs one reachable machine: forward TCP port ${port} to one of its machines, or start a hub on a machine with an open port ('potluck invite --hub' prints its invite). 'potluck config rendezvous' explains a way without an open port`
}

export const seeRendezvous = "see 'potluck config rendezvous'"
