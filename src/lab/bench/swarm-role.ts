// A child process of `sim network`. It runs a share of the peers, and executes the steps that its parent has planned
// for them. It stores nothing on disk, and is killed after the measurement.
import { secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import { answerParent } from './role.ts'
import { type Gauge, type Outcome, SwarmPeers } from './swarm-peers.ts'
import type { Step } from './swarm-plan.ts'

export type SwarmCommand =
  /** `open` must be the first command. `secret` is the cluster secret in base64. */
  { do: 'open'; secret: string; seed: number } | { do: 'run'; steps: Step[] } | { do: 'gauge' }

export interface SwarmAnswer {
  outcomes?: Outcome[]
  gauge?: Gauge
}

let peers: SwarmPeers | undefined

countBuffersAsHeap()

answerParent<SwarmCommand, SwarmAnswer>(async (command) => {
  switch (command.do) {
    case 'open': {
      const secrets = secretsOf({ kind: 'member', bytes: Buffer.from(command.secret, 'base64') })
      peers = new SwarmPeers({ secrets, seed: command.seed })
      return {}
    }
    case 'run':
      return { outcomes: await peers!.run(command.steps) }
    case 'gauge':
      return { gauge: peers!.gauge() }
  }
})
