// The labels of pins that no cluster keeps. They are stored beside their roots. A pin that was made in a private
// network, before the peer switched to the open one, has its label in a record instead.
import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { pinKey, pinOf } from '../../../content/pins/pin.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { timeOf } from '../../../core/units.ts'
import type { Components, LocalPins } from '../../node/assemble.ts'
import { operationLimits } from '../limits.ts'

/** A local pin's label and the time at which it was pinned. Empty if it has no label. */
export function localLabelOf(
  localPins: LocalPins,
  components: Pick<Components, 'isAlone' | 'records'> | undefined,
  cid: CID,
): Pick<PinInfo, 'label' | 'since'> {
  const pin = localPins.get(cid)
  if (!pin) return {}

  let label = localPins.labelOf(cid)
  if (components?.isAlone) label ??= pinOf(components.records.peek(pinKey(cid)))?.label?.name

  return label === undefined ? {} : { label, since: timeOf(pin.addedMs) }
}

/** The newest few local pins with a label, newest first. */
export async function localPinsLabeled(
  { localPins, isAlone, pins: recordedPins }: Pick<Components, 'localPins' | 'isAlone' | 'pins'>,
  label: string,
  options: Abortable,
): Promise<Pick<PinInfo, 'cid' | 'since'>[]> {
  if (!localPins) return []

  const pins = localPins.withLabel(label)

  const recorded = isAlone ? acceptPartial(await recordedPins.findByLabel(label, options)) : []
  for (const { cid } of recorded) {
    const pin = localPins.get(CID.parse(cid))
    if (pin && localPins.labelOf(pin.cid) === undefined) pins.push(pin)
  }

  const newest = pins.sort((a, b) => b.addedMs - a.addedMs).slice(0, operationLimits.labelMatchesMax)
  return newest.map(({ cid, addedMs }) => ({ cid: cid.toString(), since: timeOf(addedMs) }))
}
