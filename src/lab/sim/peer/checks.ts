// The checks of the whole-peer simulator, by the phase in which they run. A check does nothing if its workload is not
// part of the run. Some workloads also check responses as they arrive: reported numbers of copies, acknowledged objects
// and revocations.
import { checkObjects } from '../buckets/linearizable.ts'
import { checkConverted, checkConverts, searchPlaintext } from '../conversion/ending.ts'
import { checkDisks, checkReports } from '../folders/ending.ts'
import { checkRestores, checkVersions } from '../history/checks.ts'
import type { Judged } from '../judged.ts'
import { checkFire } from '../kits/fire.ts'
import { checkAttack } from '../locks/attack.ts'
import { checkPins } from '../pins/ending.ts'
import { checkMoves } from '../pins/moves.ts'
import { PoolEnding } from '../pool/ending.ts'
import { RightsEnding } from '../rights/ending.ts'
import { checkVerdicts } from './verdicts.ts'
import { checkWait } from './waiting.ts'
import type { World } from './world.ts'

type Check = (world: World, judged: Judged) => unknown

export const checks: Record<'healed' | 'running' | 'atRest' | 'last', Record<string, Check>> = {
  /** The faults have just ended, and the final garbage collections have not run yet. A failed check ends the run. */
  healed: {
    secrecy: ({ rights }) => rights?.witness.search(),
  },
  /** All members have started again. A failed check ends the run. */
  running: {
    converts: ({ conversion }, judged) => conversion && checkConverts(conversion, judged),
    wait: checkWait,
  },
  /**
   * All members run and have collected their garbage. If a check fails, the cluster gets more time and the checks are
   * repeated, up to a limit.
   */
  atRest: {
    disks: ({ disks }, judged) => disks && checkDisks(disks, judged),
    pool: ({ pool }, judged) => pool && new PoolEnding(pool, judged).judge(),
    pins: (world, judged) => world.pins && checkPins(world, world.pool!, judged),
    rights: ({ rights }, judged) => rights && new RightsEnding(rights, judged).judge(),
    versions: ({ versions }, judged) => versions && checkVersions(versions, judged),
    converted: ({ conversion }, judged) => conversion && checkConverted(conversion, judged),
    answers: ({ reads }, judged) => reads?.checkAnswers(judged),
    named: ({ names }, judged) => names?.checkPins(judged),
    verdicts: checkVerdicts,
  },
  /** These run once at the end, and may change the stores. */
  last: {
    secrecy: ({ rights }) => rights?.witness.search(),
    plaintext: ({ conversion }, judged) => conversion && searchPlaintext(conversion, judged),
    reports: ({ disks }, judged) => disks && checkReports(disks, judged),
    moves: ({ pins }, judged) => pins && checkMoves(pins.moved, judged),
    content: ({ pool }, judged) => pool?.checkReadable(judged),
    restores: ({ versions }, judged) => versions && checkRestores(versions, judged),
    objects: async ({ bucket }, judged) => bucket && checkObjects(await bucket.readEverywhere(), judged),
    kits: ({ kits }) => kits?.checkKeys(),
    // These two checks destroy machines, so they come last.
    attack: ({ locks }, judged) => locks && checkAttack(locks, judged),
    fire: ({ kits }, judged) => kits && checkFire(kits, judged),
  },
}
