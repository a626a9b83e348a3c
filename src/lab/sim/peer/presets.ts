// The presets of `potluck sim` that run whole peers. Each derives a run's parameters, its `Shape`, from the seed.

import { dayMs } from '../../../base/quantities.ts'
import type { Random } from '../../../base/random.ts'
import { drawFeatures } from '../claims/features.ts'
import { pick } from '../random.ts'
import type { FaultName } from './faults.ts'
import { type BugName, bugNames, claimBugs, historyBugs, pinBugs, poolBugs, rightsBugs } from './injected-bugs.ts'
import type { Role } from './program.ts'
import type { Shape } from './stage.ts'

export interface Preset {
  /** The default number of peers. */
  peers: number
  /** The default number of steps. */
  steps: number
  peersMin: number
  bugs: readonly BugName[]
  /** Each entry of `faults` is as likely as one generic fault. Repeat a name to make it more likely. */
  shapeOf(random: Random): Shape & { faults: readonly FaultName[] }
}

export type PresetName = keyof typeof presets

const poolRoles: Role[][] = [
  ['whole', 'lean', 'partial', 'bare', 'holder'],
  ['whole', 'whole', 'lean', 'holder'],
  ['bare', 'bare', 'lean', 'partial', 'holder', 'holder'],
  ['bare', 'holder'],
]

/** A fault that is listed `count` times, and so is that many times as likely. */
const repeated = (count: number, fault: FaultName): FaultName[] => Array<FaultName>(count).fill(fault)

const poolFaults: FaultName[] = [
  'rotFew',
  'rotAll',
  ...repeated(2, 'rotContent'),
  ...repeated(2, 'rotEverywhere'),
  ...repeated(2, 'passDays'),
  'cutPowerInWrite',
]

const bursts = repeated(6, 'burstOfPins')

const diskFaults: FaultName[] = ['addDisks', 'addDisks', 'loseDisk', 'loseDisk', 'unplugDisk', 'removeDisk']

const paceOf = (random: Random): Pick<Shape, 'zones' | 'stepMs' | 'faultEverySteps'> => ({
  zones: pick(random, [1, 2, 3]),
  stepMs: pick(random, [400, 1_000, 2_000]),
  faultEverySteps: 9,
})

const poolOf = (random: Random, longAbsenceShare: number): NonNullable<Shape['pool']> => ({
  roles: pick(random, poolRoles),
  keepMs: pick(random, [1, 1, 30]) * dayMs,
  hasLongAbsence: random.unit() < longAbsenceShare,
})

const historyFaults: FaultName[] = [
  ...repeated(3, 'snapshot'),
  ...repeated(3, 'rollBackMachine'),
  'rollBackHome',
  ...repeated(2, 'rollBackFiles'),
  ...repeated(2, 'jumpYears'),
  'fillDisks',
  'passDays',
]

function historyOf(random: Random): ReturnType<Preset['shapeOf']> {
  return {
    ...paceOf(random),
    trouble: 'still',
    faultEverySteps: 3,
    history: { keepMs: pick(random, [2, 30, 30]) * dayMs, isPrivate: random.unit() < 0.25 },
    faults: random.unit() < 0.25 ? [...historyFaults, ...repeated(6, 'saveOften')] : historyFaults,
  }
}

function claimsOf(random: Random): ReturnType<Preset['shapeOf']> {
  return { ...paceOf(random), zones: 1, trouble: 'still', claims: drawFeatures(random), faults: ['cutPowerInWrite'] }
}

function pinsOf(random: Random): ReturnType<Preset['shapeOf']> {
  const isUnread = random.unit() < 0.4
  return {
    zones: pick(random, [1, 2, 3, 4]),
    stepMs: 1_500,
    faultEverySteps: 14,
    isTight: random.unit() < 0.25,
    pins: { isUnread },
    pool: { roles: ['holder'], keepMs: 0, hasLongAbsence: false },
    loss: random.unit() < 0.33 ? 0.05 * random.unit() : 0,
    trouble: pick(random, ['still', 'all', 'churn'] as const),
    faults: [isUnread ? 'loseAllBlocks' : 'rotFew', 'loseAllBlocks', 'isolate', 'switchOff', 'cutPowerInWrite'],
  }
}

export const presets = {
  claims: { peers: 3, steps: 24, peersMin: 3, bugs: claimBugs, shapeOf: claimsOf },
  // Runs with roles have no joins or leaves, because the `join` fault does not simulate admission by an admin.
  peer: {
    peers: 4,
    steps: 30,
    peersMin: 4,
    bugs: [...bugNames, ...claimBugs],
    shapeOf(random) {
      const common = { ...paceOf(random), faultEverySteps: 7, bucket: true, lossesMost: 1 } as const
      // 30 % of the runs test the pool, 30 % the history, and the rest the pool together with rights.
      const kind = random.unit()
      if (kind >= 0.5 && kind < 0.8) return historyOf(random)

      if (kind < 0.3) {
        return {
          ...common,
          trouble: 'all',
          isTight: random.unit() < 0.3,
          pool: poolOf(random, 0.1),
          faults: [...poolFaults, ...bursts],
        }
      }

      // If an admin is interrupted after a purge, holders keep the purged content for the retention period. Keep the
      // period short, since the run must outlast it.
      const pool = { ...poolOf(random, 0), keepMs: dayMs }
      return {
        ...common,
        trouble: 'still',
        pool,
        rights: { storageMachines: 1, expels: false },
        disks: random.unit() < 0.3 || undefined,
        faults: [...poolFaults, ...bursts, 'wipeStorage'],
      }
    },
  },
  history: { peers: 4, steps: 30, peersMin: 2, bugs: historyBugs, shapeOf: historyOf },
  household: {
    peers: 4,
    steps: 6,
    peersMin: 3,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      zones: 1,
      trouble: 'still',
      faults: [],
      household: { copies: pick(random, [2, 3]) },
    }),
  },
  folders: {
    peers: 5,
    steps: 200,
    peersMin: 1,
    bugs: [],
    shapeOf: (random) => ({
      zones: 2,
      trouble: 'still',
      faultEverySteps: 14,
      disks: true,
      faults: [],
      stepMs: pick(random, [200, 500, 1_000]),
    }),
  },
  pool: {
    peers: 5,
    steps: 60,
    peersMin: 1,
    bugs: poolBugs,
    shapeOf: (random) => ({
      ...paceOf(random),
      pool: poolOf(random, 0.3),
      rotsAnything: true,
      faults: poolFaults,
      trouble: pick(random, ['still', 'all', 'all'] as const),
      isTight: random.unit() < 0.5,
    }),
  },
  pins: {
    peers: 5,
    steps: 200,
    peersMin: 1,
    bugs: pinBugs,
    shapeOf: pinsOf,
  },
  feeds: {
    peers: 5,
    steps: 60,
    peersMin: 1,
    bugs: [],
    shapeOf(random) {
      const shape = pinsOf(random)
      const faults = [...shape.faults, 'cutPowerInWrite', 'burstOfPins'] as const
      return { ...shape, faults, faultEverySteps: 8, feeds: { rowsInMemory: pick(random, [0, 0, 2]) } }
    },
  },
  disks: {
    peers: 3,
    steps: 60,
    peersMin: 1,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      faultEverySteps: 2,
      trouble: 'still',
      pool: poolOf(random, 0),
      faults: [...diskFaults, ...diskFaults, 'rotContent', 'passDays', 'cutPowerInWrite'],
    }),
  },
  reads: {
    peers: 6,
    steps: 30,
    peersMin: 5,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      reads: true,
      trouble: pick(random, ['still', 'all'] as const),
      lossesMost: 1,
      faultEverySteps: 4,
      faults: [],
    }),
  },
  overload: {
    peers: 3,
    steps: 8,
    peersMin: 3,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      reads: true,
      overload: {
        joinsPerMember: pick(random, [1, 1, 1.3, 2]),
        eventMs: pick(random, [5, 15, 30]),
        slowShare: pick(random, [0.3, 1, 1]),
      },
      trouble: 'still',
      faultEverySteps: random.unit() < 0.3 ? 4 : Number.POSITIVE_INFINITY,
      faults: [],
    }),
  },
  conversion: {
    peers: 4,
    steps: 30,
    peersMin: 3,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      zones: 1,
      faultEverySteps: 4,
      trouble: 'still',
      faults: repeated(5, 'convert'),
      conversion: { roles: ['whole', 'whole', 'lean', 'bare', 'holder'], storageMachines: pick(random, [0, 1, 1]) },
    }),
  },
  locks: {
    peers: 3,
    steps: 12,
    peersMin: 3,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      trouble: 'still',
      faultEverySteps: 4,
      locks: { kind: pick(random, ['bucket', 'bucket', 'plain', 'private'] as const), hasRoles: random.unit() < 0.3 },
      faults: [...repeated(4, 'jumpYears'), ...repeated(2, 'passDays'), 'cutPowerInWrite'],
    }),
  },
  // `peersMin` allows for two admins, one member and two storage machines.
  rights: {
    peers: 6,
    steps: 40,
    peersMin: 5,
    bugs: rightsBugs,
    shapeOf: (random) => ({
      ...paceOf(random),
      trouble: 'still',
      rights: { storageMachines: 2, expels: true },
      faults: ['rotSome', 'rotAll', 'wipeStorage', 'cutPowerInWrite'],
    }),
  },
  kits: {
    peers: 4,
    steps: 16,
    peersMin: 4,
    bugs: rightsBugs,
    shapeOf: (random) => ({
      ...paceOf(random),
      trouble: 'still',
      kits: true,
      faults: ['rotSome', 'cutPowerInWrite'],
      rights: { storageMachines: pick(random, [1, 1, 2]), expels: true },
    }),
  },
} satisfies Record<string, Preset>
