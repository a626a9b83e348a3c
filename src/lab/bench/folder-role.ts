// A child process of `bench folder`: a peer that shares or opens a folder on its parent's command.
import type { Status } from '../../api/peer.ts'
import { Home } from '../../peer/home/home.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { answerParent } from './role.ts'

export type FolderCommand =
  | { do: 'start'; home: string; line?: string }
  | { do: 'share' | 'open'; name: string; path: string; lean?: boolean }
  | { do: 'look'; name: string }

export interface FolderAnswer {
  line?: string
  isInStep?: boolean
  receivedBytes?: number
}

const quiet = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
let peer: LocalPeer

countBuffersAsHeap()

answerParent<FolderCommand, FolderAnswer>(async (command) => {
  if (command.do === 'start') {
    // The joining peer offers no capacity, so that it gets no replica before the timed fetch.
    const flags = command.line === undefined ? quiet : { ...quiet, capacity: 0 }
    peer = await openPeer({ home: new Home(command.home), online: true, doing: 'start', flags })
    if (command.line !== undefined) await peer.join(command.line)
    return await peer.invite()
  }

  if (command.do === 'share') await peer.folders.share(command.path, { name: command.name, lean: command.lean })
  if (command.do === 'open') await peer.folders.open(command.name, command.path, { lean: command.lean })
  if (command.do !== 'look') return {}

  const { bytesReceived = 0 } = (await peer.status()) as Status
  for await (const { state, files } of peer.folders.status(command.name))
    return { isInStep: state === 'in step' && files > 0, receivedBytes: bytesReceived }
  return {}
})
