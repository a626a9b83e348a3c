// Opens the small protocols with which members ask each other about buckets, links, keys, takedowns and the like.
import type { HttpGet } from '../../base/outgoing.ts'
import type { Scope } from '../../base/scope.ts'
import type { Calls } from '../../core/ports.ts'
import type { Components } from './assemble.ts'
import { openBucketProtocols } from './bucket-protocols.ts'
import { answerTakedowns, takedownProtocol } from './deny/confirming.ts'
import { answerKeyHandover, keyHandoverProtocol } from './key-handover.ts'
import { answerLinkLists, linkListProtocol } from './link-lists.ts'
import { answerTries, tryProtocol } from './link-tries.ts'
import { type Observer, problemsProtocol } from './observer.ts'
import type { Online, OnlinePorts } from './online.ts'
import { answerReleaseHandover, releaseHandoverProtocol } from './release-handover.ts'
import { answerZoneRisk, zoneRiskProtocol } from './zone-risk.ts'

type MemberCalls =
  'linkTries' | 'linkLists' | 'zoneRisks' | 'keyHandovers' | 'releaseHandovers' | 'takedownCalls' | 'buckets'

export async function openMemberCalls(
  deps: OnlinePorts,
  components: Components,
  scope: Scope,
  fetch: HttpGet,
): Promise<Pick<Online, MemberCalls>> {
  const { clock, plainLinks, isExposed, inheritKey, inheritRelease } = deps
  const { openCalls, ledger, members, takedowns } = components

  return {
    buckets: await openBucketProtocols(deps, components, scope),
    linkTries: scope.use(await openCalls({ protocol: tryProtocol, answer: answerTries({ fetch, clock }) })),
    linkLists: scope.use(await openCalls({ protocol: linkListProtocol, answer: answerLinkLists(ledger, plainLinks) })),
    keyHandovers: scope.use(
      await openCalls({ protocol: keyHandoverProtocol, answer: answerKeyHandover({ ledger, members }, inheritKey) }),
    ),
    releaseHandovers: scope.use(
      await openCalls({ protocol: releaseHandoverProtocol, answer: answerReleaseHandover(components, inheritRelease) }),
    ),
    zoneRisks: scope.use(await openCalls({ protocol: zoneRiskProtocol, answer: answerZoneRisk(ledger, isExposed) })),
    takedownCalls: scope.use(
      await openCalls({ protocol: takedownProtocol, answer: answerTakedowns({ rights: ledger, takedowns, clock }) }),
    ),
  }
}

/** Tells the observer, which reports problems, about changes in the cluster, and lets it answer other members. */
export async function observe(observer: Observer | undefined, components: Components, scope: Scope): Promise<Calls> {
  const { members, ledger, openCalls } = components

  scope.defer(members.onChange(() => observer?.membersChanged()))
  scope.defer(
    ledger.onChange(() => {
      // A change of rights may leave a recovery kit in need of confirmation, which is reported as a problem.
      if (ledger.state.kits.size > 0) observer?.folderChanged()
    }),
  )

  const answer = observer?.answer ?? (async (): Promise<Uint8Array> => new Uint8Array())
  return scope.use(await openCalls({ protocol: problemsProtocol, answer }))
}
