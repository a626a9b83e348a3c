// Changes the labels of pins, and finds pins by them. Each member looks a label's fingerprint up in its index of the
// records, so the cost depends on the matches and not on the number of pins.
import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { acceptPartial, type Concluded, Inconclusive, pagesBelow } from '../../core/inconclusive.ts'
import { pinLimits } from './limits.ts'
import type { Parts } from './parts.ts'
import { cutLabel, encodePin, isTrash, isWanted, type Pin, pinOf, pinPrefix, withLabel } from './pin.ts'
import { recordToChange } from './set-copies.ts'
import { infoOf } from './status.ts'
import { fingerprintOfLabel } from './summary.ts'

interface Match {
  key: string
  pin: Pin
}

/** Adds no request, so the pin's copies and expiry stay, and a concurrent removal wins. */
export async function setLabel(parts: Parts, cid: CID, name: string, { signal }: Abortable): Promise<boolean> {
  const { record, pin } = await recordToChange(parts, cid, 'label', { signal })
  if (!pin || !isWanted(pin)) return false

  // The later label wins a merge. One millisecond more does that, and still says when the content was pinned.
  const { by, atMs } = pin.label ?? { by: parts.self, atMs: 0 }
  const relabeled = withLabel(pin, { name: cutLabel(name), by, atMs: atMs + 1 })
  await parts.records.put(record.key, encodePin(relabeled), { context: record.context, signal })
  return true
}

/** See `Pins.findByLabel`. Pins in the trash are returned only if no other pin has the label. */
export async function pinsWithLabel(deps: Parts, label: string, options: Abortable): Promise<Concluded<PinInfo[]>> {
  const search = new LabelSearch(deps.records, label, options)
  const matches = await search.newestFirst()

  let pins = await search.confirm(matches, isWanted)
  if (pins.length === 0) pins = await search.confirm(matches, isTrash)

  const found = pins.map((pin) => infoOf(deps, pin, undefined))
  return search.gap ? new Inconclusive(found, search.gap) : found
}

class LabelSearch {
  /** Set if too few members have answered. */
  gap: Error | undefined
  readonly #records: Parts['records']
  readonly #label: string
  readonly #options: Abortable

  constructor(records: Parts['records'], label: string, { signal }: Abortable) {
    this.#records = records
    this.#label = label
    this.#options = { signal }
  }

  async newestFirst(): Promise<Match[]> {
    const matches: Match[] = []
    const options = { ...this.#options, label: fingerprintOfLabel(this.#label) }
    for await (const page of pagesBelow(this.#records, pinPrefix, options)) matches.push(...this.#matchesIn(page))

    return matches.sort((a, b) => b.pin.label!.atMs - a.pin.label!.atMs)
  }

  /**
   * The first few matches in a state that still have the label. Each is read again without the index, because a member
   * whose newer version has another label, or is removed, has left it out.
   */
  async confirm(matches: readonly Match[], isInState: (pin: Pin) => boolean): Promise<Pin[]> {
    const confirmed: Pin[] = []

    for (const { key } of matches.filter(({ pin }) => isInState(pin))) {
      const page = await this.#records.list(key, this.#options)
      const current = this.#matchesIn(page).find((match) => match.key === key)
      if (current && isInState(current.pin)) confirmed.push(current.pin)
      if (confirmed.length === pinLimits.labelMatchesMax) break
    }
    return confirmed
  }

  #matchesIn(page: Awaited<ReturnType<Parts['records']['list']>>): Match[] {
    if (page instanceof Inconclusive) this.gap = page.error

    const matches: Match[] = []
    for (const record of acceptPartial(page).entries) {
      const pin = pinOf(record)
      if (pin?.label?.name === this.#label) matches.push({ key: record.key, pin })
    }
    return matches
  }
}
