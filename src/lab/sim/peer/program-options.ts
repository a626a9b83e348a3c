// The options with which a simulated machine starts its peer. Each workload that is part of the run adds its own.
// A workload that is not part of it is undefined in `World`.

import { limits } from '../../../core/limits.ts'
import type { MachinePorts } from '../cluster.ts'
import { type BugName, bugNamed } from './injected-bugs.ts'
import type { Peer, ProgramOptions } from './program.ts'
import type { Users } from './users.ts'
import type { World } from './world.ts'

const wholePinBytes = 10_000_000

interface Start {
  peer: Peer
  ports: MachinePorts
  bug: BugName | undefined
  workloads: Users['workloads']
}

export function programOptions(world: World, { peer, ports, bug, workloads }: Start): ProgramOptions {
  const { storage, shape, pins, household, claims, kits, locks } = world

  // Storage machines, and the second laptop of the `claims` workload, join the cluster with a role invite.
  const storageAdmission = storage.get(peer)
  const isStorage = storageAdmission !== undefined
  const secondLaptop = claims?.second
  const admission = secondLaptop?.peer === peer ? secondLaptop.admission : storageAdmission

  // The workload for pins observes the calls of the pins component, and makes groups so large that no pin is split.
  const pinOptions = pins && { watch: pins.spoil, groupBytes: wholePinBytes }
  const lockOptions = locks && { copies: limits.copiesMax }

  const settings = (household ?? claims)?.settingsOf(peer)

  // Each workload with a folder starts a disk for its user's files, if the machine has one.
  const disks = workloads.flatMap(({ machines }) => machines?.start(ports, peer.disk.blocks, { isStorage }).disk ?? [])

  return {
    ...pinOptions,
    rowsInMemory: shape.feeds?.rowsInMemory,
    admission,
    ...lockOptions,
    bug: bug && bugNamed(bug),
    settings,
    doors: (kits ?? claims)?.doors,
    onAlert: household && ((alert) => household.alerts.receive(peer, alert)),
    disks,
    onComponents(components) {
      for (const workload of workloads) workload.started?.(peer, components)
    },
  }
}
