// The first step in any use of a recovery kit, the printed page that restores private folders: a *survey*, which asks
// the *holders* (the machines that store the folders) what they have. check.ts and restore.ts continue from there.

import * as commands from '../../advice/commands.ts'
import type { FindingInfo } from '../../api/findings.ts'
import type { KitRestored } from '../../api/kits.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Abortable } from '../../base/abort.ts'
import { appendTo, CodedError } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { isRendezvous, underSetting } from '../../core/rendezvous.ts'
import { type KitKey, parseKitKey } from '../../folders/private/kit-key.ts'
import { seedOf } from '../../folders/private/recovery-key.ts'
import type { Source } from '../../folders/private/recovery-types.ts'
import { unpackAddress } from '../../network/p2p/packed-address.ts'
import { typedAddress } from '../../network/p2p/typed-address.ts'
import type { BarrierDeps } from '../findings/barrier.ts'
import { type Config, readSettings } from '../home/config.ts'
import type { OnlineDeps } from '../node/online.ts'
import { type Contents, contentsOf } from './contents.ts'
import type { KitFolder } from './kit-folder.ts'
import type { AccessDeps } from './recovery-keys.ts'
import { silentAddresses } from './silent.ts'
import { type Survey, surveyHolders, type Visiting } from './survey.ts'

export interface KitsDeps extends AccessDeps, BarrierDeps, Pick<OnlineDeps, 'home' | 'flags'> {
  config: () => Config
  findings: (options: Abortable) => Promise<FindingInfo[]>
}

export type KitOptions = Pick<Source, 'atMs'> & LongOptions & { from?: string | undefined; trash?: boolean | undefined }

export interface SurveyedKit {
  key: KitKey
  /** What is needed to contact the holders again. */
  visiting: Visiting
  survey: Survey
  /** The kit's folders, as the survey shows them. */
  contents: Contents
}

/** The most addresses that are dialed for one kit. `kit create` writes fewer. */
const addressesMax = 64

export async function surveyWithKey(
  deps: KitsDeps,
  typedKey: string,
  { atMs, from, isDrill, signal, onProgress }: KitOptions & Pick<Visiting, 'isDrill'>,
): Promise<SurveyedKit> {
  const { environment, needOnline, clock } = deps
  const key = parseKitKey(String(typedKey))

  const givenAddresses = from === undefined ? [] : [typedAddress(String(from))]
  const keyAddresses = key.addresses.flatMap((bytes) => unpackAddress(bytes) ?? [])
  const allAddresses = [...givenAddresses, ...keyAddresses]
  const rendezvous = await chosenRendezvous(deps)
  // The `rendezvous` setting may drop or redirect the addresses that lead through the rendezvous.
  const addresses = [...new Set(underSetting(allAddresses, rendezvous))]

  const visiting = {
    kit: key.id,
    // The state at an earlier time can come only from what locks have kept.
    isLockedOnly: atMs !== undefined,
    isDrill,
    visitor: environment.visitor(deps, seedOf(key)),
    signer: needOnline().host.signer,
    clock,
    signal,
  }

  onProgress?.({ phase: 'dialing', done: 0, unit: 'peers', note: 'contacting the machines that store the folders' })
  const survey = await surveyHolders(visiting, key, addresses.slice(0, addressesMax)).catch((error: unknown) => {
    const isRendezvousOff = allAddresses.some(isRendezvous) && !addresses.some(isRendezvous)
    if (error instanceof CodedError && isRendezvousOff)
      appendTo(
        error,
        advise`. The kit also has addresses at the rendezvous, which is off here: see '${commands.configRendezvous()}'`,
      )
    throw error
  })

  return { key, visiting, survey, contents: contentsOf(survey, clock.nowMs(), visiting) }
}

/** The `rendezvous` setting, or undefined if the user has not set it. */
async function chosenRendezvous({ config, flags, home }: KitsDeps): Promise<string | undefined> {
  const { rendezvous } = config()
  const mayBeDefault = rendezvous === 'off' && flags?.rendezvous === undefined
  if (!mayBeDefault) return rendezvous

  // 'off' is also the default, so only the settings file shows whether the user chose it.
  const settings = await readSettings(home)
  return settings.rendezvous
}

export function trashIn(trash: readonly KitFolder[]): Pick<KitRestored, 'trash'> {
  return trash.length > 0 ? { trash: trash.map(({ name }) => name) } : {}
}

export function silenceIn({ holders }: Survey): string[] {
  const silent = silentAddresses(holders)
  return silent.length > 0 ? [`no answer at ${silent.join(', ')}, where the missing data may be`] : []
}
