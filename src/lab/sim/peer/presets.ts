// The presets of `potluck sim` that run whole peers. Each derives a run's parameters, its `Shape`, from the seed.
// stage.ts explains every field. The one that all presets set is `trouble`, which chooses the generic faults: `still`
// never changes the members, `all` adds joins, leaves and lost disks, and `churn` has frequent joins and leaves.
//
// Keep the order of the random draws, since recorded seeds depend on it.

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
  /** The bugs that can be injected into a run, to test the checks. */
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

/** True in the given share of runs. */
const chance = (random: Random, share: number): boolean => random.unit() < share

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

const poolOf = (random: Random, { longAbsenceShare = 0 } = {}): NonNullable<Shape['pool']> => ({
  roles: pick(random, poolRoles),
  keepMs: pick(random, [1, 1, 30]) * dayMs,
  hasLongAbsence: chance(random, longAbsenceShare),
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

/** A folder whose versions are restored, on machines that are rolled back. */
function historyOf(random: Random): ReturnType<Preset['shapeOf']> {
  return {
    ...paceOf(random),
    trouble: 'still',
    faultEverySteps: 3,
    history: { keepMs: pick(random, [2, 30, 30]) * dayMs, isPrivate: chance(random, 0.25) },
    faults: chance(random, 0.25) ? [...historyFaults, ...repeated(6, 'saveOften')] : historyFaults,
  }
}

/** Tests an assurance that a loss would be survived, by causing that loss. */
function claimsOf(random: Random): ReturnType<Preset['shapeOf']> {
  return { ...paceOf(random), zones: 1, trouble: 'still', claims: drawFeatures(random), faults: ['cutPowerInWrite'] }
}

/** Pins without any folder. */
function pinsOf(random: Random): ReturnType<Preset['shapeOf']> {
  // In these runs the stores are not scrubbed, so only audits detect losses.
  const isUnread = chance(random, 0.4)
  return {
    zones: pick(random, [1, 2, 3, 4]),
    stepMs: 1_500,
    faultEverySteps: 14,
    isTight: chance(random, 0.25),
    pins: { isUnread },
    pool: { roles: ['holder'], keepMs: 0, hasLongAbsence: false },
    loss: chance(random, 0.33) ? 0.05 * random.unit() : 0,
    trouble: pick(random, ['still', 'all', 'churn'] as const),
    faults: [isUnread ? 'loseAllBlocks' : 'rotFew', 'loseAllBlocks', 'isolate', 'switchOff', 'cutPowerInWrite'],
  }
}

/** 30 % of the runs test the pool, 40 % the pool together with rights, and 30 % the history. */
function mixedOf(random: Random): ReturnType<Preset['shapeOf']> {
  const common = { ...paceOf(random), faultEverySteps: 7, bucket: true, lossesMost: 1 } as const
  const kind = mixedKindOf(random.unit())
  if (kind === 'history') return historyOf(random)

  if (kind === 'pool') {
    return {
      ...common,
      trouble: 'all',
      isTight: chance(random, 0.3),
      pool: poolOf(random, { longAbsenceShare: 0.1 }),
      faults: [...poolFaults, ...bursts],
    }
  }

  // If an admin is interrupted after a purge, holders keep the purged content for the retention period. Keep the
  // period short, since the run must outlast it.
  const pool = { ...poolOf(random), keepMs: dayMs }
  return {
    ...common,
    // No joins or leaves, because the `join` fault does not simulate admission by an admin.
    trouble: 'still',
    pool,
    rights: { storageMachines: 1, expels: false },
    disks: chance(random, 0.3) ? true : undefined,
    faults: [...poolFaults, ...bursts, 'wipeStorage'],
  }
}

function mixedKindOf(draw: number): 'pool' | 'rights' | 'history' {
  if (draw < 0.3) return 'pool'
  if (draw < 0.5) return 'rights'
  if (draw < 0.8) return 'history'
  return 'rights'
}

export const presets = {
  claims: { peers: 3, steps: 24, peersMin: 3, bugs: claimBugs, shapeOf: claimsOf },
  peer: { peers: 4, steps: 30, peersMin: 4, bugs: [...bugNames, ...claimBugs], shapeOf: mixedOf },
  history: { peers: 4, steps: 30, peersMin: 2, bugs: historyBugs, shapeOf: historyOf },
  // A NAS and machines that sleep. Each step is a day.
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
  // A folder that every machine has in full, on file systems with quirks.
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
  // Pins, and a folder that the machines use in different ways. With `isTight`, most members have little room.
  pool: {
    peers: 5,
    steps: 60,
    peersMin: 1,
    bugs: poolBugs,
    shapeOf: (random) => ({
      ...paceOf(random),
      pool: poolOf(random, { longAbsenceShare: 0.3 }),
      rotsAnything: true,
      faults: poolFaults,
      trouble: pick(random, ['still', 'all', 'all'] as const),
      isTight: chance(random, 0.5),
    }),
  },
  pins: {
    peers: 5,
    steps: 200,
    peersMin: 1,
    bugs: pinBugs,
    shapeOf: pinsOf,
  },
  // Many pins that extend an earlier one.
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
  // Disks are added, lost, unplugged and removed.
  disks: {
    peers: 3,
    steps: 60,
    peersMin: 1,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      faultEverySteps: 2,
      trouble: 'still',
      pool: poolOf(random),
      faults: [...diskFaults, ...diskFaults, 'rotContent', 'passDays', 'cutPowerInWrite'],
    }),
  },
  // Users read while members are away. At most one disk or machine is lost for good.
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
  // Users race to set names that keep their content. At most one disk or machine is lost for good.
  names: {
    peers: 5,
    steps: 30,
    peersMin: 4,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      names: true,
      stepMs: pick(random, [60, 400, 2_000]),
      trouble: pick(random, ['still', 'still', 'all'] as const),
      lossesMost: 1,
      faultEverySteps: 5,
      faults: repeated(4, 'cutPowerInWrite'),
    }),
  },
  // Users read while many machines join, some or all of them slow.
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
      faultEverySteps: chance(random, 0.3) ? 4 : Number.POSITIVE_INFINITY,
      faults: [],
    }),
  },
  // A plain folder is made private.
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
  // Locked objects or snapshots, clocks that jump, and a hostile admin.
  locks: {
    peers: 3,
    steps: 12,
    peersMin: 3,
    bugs: [],
    shapeOf: (random) => ({
      ...paceOf(random),
      trouble: 'still',
      faultEverySteps: 4,
      locks: { kind: pick(random, ['bucket', 'bucket', 'plain', 'private'] as const), hasRoles: chance(random, 0.3) },
      faults: [...repeated(4, 'jumpYears'), ...repeated(2, 'passDays'), 'cutPowerInWrite'],
    }),
  },
  // Roles and a private folder. `peersMin` allows for two admins, one member and two storage machines.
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
  // Recovery kits, after all but the storage machines are destroyed.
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
