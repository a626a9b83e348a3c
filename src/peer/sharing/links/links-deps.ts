// The dependencies of links.ts and its parts: the store, the gate that resolves what a link shows, and the ways in
// which visitors reach this machine. It has only types.

import type { LinkInfo } from '../../../api/links.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { Store } from '../../../content/store/open.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { PinningDeps } from '../../ground/pins/pinning-deps.ts'
import type { Online } from '../../node/online.ts'
import type { ServedContent } from '../../node/served/served-content.ts'
import type { SharingGate } from '../gate/gate.ts'
import type { Issued, TicketTerms } from '../tickets/owner/issue.ts'
import type { LinkReachability } from './reachability.ts'
import type { ReceivingDeps } from './receiving.ts'

export interface LinksDeps extends ReceivingDeps {
  store: Pick<Store, 'table' | 'pins' | 'has'>
  servedContent: Pick<ServedContent, 'withhold'>
  pinning: () => PinningDeps
  gate: Pick<SharingGate, 'admit' | 'read' | 'viewOf'>
  operations: Operations
  needOnline: () => Online
  tickets: {
    issue(terms: TicketTerms, options: Abortable): Promise<Issued>
    /** Its result gives a ticket the present addresses. Undefined while the peer is offline. */
    renewer(options: Abortable): Promise<((ticket: string) => Issued) | undefined>
    /** The running `send` operations, by their secrets. */
    sends(): ReadonlyMap<string, LinkInfo>
    /** Ends a running `send`. False if none has this secret. */
    revoke(secret: string): boolean
  }
  /** Determines the base URL of links, and who can reach it. */
  opening: LinkReachability
  /** While the peer is online, provides the open folders, the labels of pins and the passed time. */
  peer: {
    readonly online:
      | {
          components: { pins: Pick<Pins, 'status' | 'passed'> }
          folders?: Pick<AllFolders, 'all' | 'private'> | undefined
        }
      | undefined
  }
  clock: Clock
  random: Random
}
