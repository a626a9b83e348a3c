// Advice for when a peer cannot reach another peer, or cannot be reached from outside its network.

import { advise } from '../base/suggestions.ts'
import * as commands from './commands.ts'

export const checkProvider = advise`Is the peer that has it running and connected ('${commands.peers()}')?`

export const seeDoctor = advise`'${commands.doctor()}' says more`

export const listen = `To accept direct connections, this peer needs an address to listen on ('${commands.startListen()}')`

export function makeOneReachable(port: number): string {
  return `To connect across NAT routers, a private cluster needs one reachable machine: forward TCP port ${port} to one of its machines, or start a hub on a machine with an open port ('${commands.inviteHub()}' prints its invite). '${commands.configRendezvous()}' explains a way without an open port`
}

export const seeRendezvous = advise`see '${commands.configRendezvous()}'`
