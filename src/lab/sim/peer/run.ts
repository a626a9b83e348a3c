// The whole-peer simulator. Machines run the production components, and users call their operations while faults are
// injected. Then the faults end, the cluster must settle, and the checks compare its reports with its disks.

import { type Random, seededRandom } from '../../../base/random.ts'
import { failureReportOf } from '../history.ts'
import { pinCheckers } from '../pins/ending.ts'
import type { Moved } from '../pins/moves.ts'
import { type RunOptions, type RunResult, runModel } from '../run.ts'
import type { BugName } from './injected-bugs.ts'
import { PeerModel, type PresetShape } from './model.ts'
import { type PresetName, presets } from './presets.ts'
import type { Shape } from './stage.ts'
import { lineOf, PeerHistory } from './users.ts'

export type PeerResult = RunResult<PeerHistory> & { moved?: Moved }

const tightBytes = 250_000
/** Gives the shape of a run other random numbers than the generators that use the seed itself. */
const shapeSeedMask = 0x9001

type PeerOptions = RunOptions & { bug?: BugName | undefined }

/** Runs one seed. The `peer` preset then also runs `claims`, which destroys machines and so gets its own cluster. */
export async function runSeed(preset: PresetName, options: PeerOptions): Promise<PeerResult> {
  const first = await runPeers(preset, options)
  if (preset !== 'peer' || first.findings.length > 0) return first

  const second = await runPeers('claims', { ...options, peers: presets.claims.peers, steps: presets.claims.steps })
  if (second.findings.length > 0) return second

  for (const [checker, cases] of Object.entries(second.judged)) {
    first.judged[checker] = (first.judged[checker] ?? 0) + cases
  }
  first.history.operations.push(...second.history.operations)
  first.history.events.push(...second.history.events)
  return { ...first, events: first.events + second.events, simulatedMs: first.simulatedMs + second.simulatedMs }
}

export async function runPeers(preset: PresetName, { bug, peers, ...options }: PeerOptions): Promise<PeerResult> {
  const random = seededRandom(options.seed ^ shapeSeedMask)
  const shape: PresetShape = presets[preset].shapeOf(random)
  // Members normally forward their writes to buckets to one member, so commits hardly ever race. Every fourth seed
  // turns the forwarding off.
  const commitsRace = preset === 'peer' && options.seed % 4 === 0

  // `runModel` creates the model before it starts the first program.
  let model!: PeerModel
  const result = await runModel(
    {
      async start(ports) {
        const program = await model.start(ports, bug)
        if (commitsRace) program.stopForwarding()
        return program
      },
      cluster: { zones: shape.zones, loss: shape.loss ?? 0, capacityOf: () => capacityOf(shape, random) },
      history: (nowMs) => new PeerHistory(nowMs),
      model: (deps) => {
        model = new PeerModel(deps, shape)
        return model
      },
    },
    { ...options, peers: peers - peersAddedLater(shape) },
  )

  if (!model.pins) return result
  return { ...withPinCheckerNames(result), moved: model.pins.moved }
}

/** The number of storage machines. The workload adds them itself, so the cluster starts without them. */
function peersAddedLater({ claims, rights, conversion }: Shape): number {
  if (claims) return 1
  return (rights ?? conversion)?.storageMachines ?? 0
}

function withPinCheckerNames(result: PeerResult): PeerResult {
  const renamed = (checker: string): string => pinCheckers[checker] ?? checker
  const counts = Object.entries(result.judged).map(([checker, cases]) => [renamed(checker), cases])
  const findings = result.findings.map((finding) => ({ ...finding, checker: renamed(finding.checker) }))
  return { ...result, judged: Object.fromEntries(counts), findings }
}

/** Picks a machine's capacity. Only the checks of the pool workload tolerate members without space. */
function capacityOf({ pool, rights, isTight }: Shape, random: Random): number {
  if (pool && !rights && random.unit() < 0.05) return 0
  if (isTight && random.unit() < 0.85) return Math.round(tightBytes * (0.4 + 1.2 * random.unit()))
  return 100e9
}

export function peerStoryOf({ findings, history }: Pick<PeerResult, 'findings' | 'history'>): string[] {
  const lines = history.operations.map((operation) => ({ atMs: operation.startMs, line: lineOf(operation) }))
  return failureReportOf(findings, history.events, lines)
}
