// PROPPATCH. Either all of its instructions are carried out, or none, except that Windows properties over the size
// limit are silently dropped.
import { childrenOf, element, type Markup, serialize, textOf, type XmlElement } from '../http/xml.ts'
import { type DavCall, dav, sendXml } from './call.ts'
import { requireConditions, requireUnlocked } from './conditions.ts'
import { hrefOf } from './paths.ts'
import { emptyElement, isModificationTime, isProtected, isSameName, propstat, windowsNamespace } from './properties.ts'
import { Refusal } from './refusal.ts'
import { parseTime, placeOf, type Resource, requireEntry } from './resources.ts'

interface Instruction {
  readonly property: XmlElement
  readonly isSet: boolean
}

export async function proppatch(call: DavCall): Promise<void> {
  const instructions = instructionsIn(await call.xml('propertyupdate'))
  if (instructions.length === 0) throw new Refusal(400, 'a propertyupdate must set or remove a property')

  const content = await call.change(async (resource) => {
    const { item } = requireEntry(resource)
    await requireConditions(call, resource)
    requireUnlocked(call, resource, 'content')

    const isRefused = instructions.some(problemOf)
    // If one instruction is refused, the others get 424 (Failed Dependency).
    const status = isRefused ? 424 : await apply(call, resource, instructions)

    return [element('D:href', hrefOf(call.path, item.type === 'folder')), propstatsOf(instructions, status)]
  })

  sendXml(call.response, 207, 'D:multistatus', element('D:response', content))
}

function instructionsIn(update: XmlElement | undefined): Instruction[] {
  const instructions: Instruction[] = []

  for (const action of childrenOf(update, undefined, dav)) {
    if (action.name !== 'set' && action.name !== 'remove') continue

    const [prop] = childrenOf(action, 'prop', dav)
    for (const property of childrenOf(prop)) instructions.push({ property, isSet: action.name === 'set' })
  }

  return instructions
}

/** Groups the properties by their status. `commonStatus` applies to those that have no problem of their own. */
function propstatsOf(instructions: readonly Instruction[], commonStatus: number): Markup[] {
  const byStatus = Map.groupBy(instructions, (instruction) => problemOf(instruction) ?? commonStatus)

  return Array.from(byStatus, ([status, group]) => {
    const names = group.map(({ property }) => emptyElement(property))
    return propstat(status, names)
  })
}

function problemOf({ property, isSet }: Instruction): 403 | 409 | undefined {
  if (isProtected(property)) return 403

  const setsInvalidTime = isSet && isModificationTime(property) && timeOf(property) === undefined
  return setsInvalidTime ? 409 : undefined
}

function timeOf(property: XmlElement): number | undefined {
  return parseTime(textOf(property).trim())
}

async function apply(call: DavCall, resource: Resource, instructions: readonly Instruction[]): Promise<200 | 507> {
  const { properties } = call.services
  const { item } = requireEntry(resource)

  let storedProperties = properties.get(placeOf(resource))
  let mtimeMs: number | undefined
  for (const { property, isSet } of instructions) {
    storedProperties = storedProperties.filter((stored) => !isSameName(stored, property))
    if (!isSet) continue

    if (isModificationTime(property)) mtimeMs = timeOf(property)
    else storedProperties.push({ namespace: property.namespace, name: property.name, xml: serialize(property).xml })
  }

  try {
    await properties.set(placeOf(resource), storedProperties)
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    // If the request has only Windows properties, drop them and report success. Windows sets them on every file that it
    // copies, and an error would fail the whole copy.
    if (instructions.some(({ property }) => property.namespace !== windowsNamespace)) return 507
  }

  // Ignore a modification time for a directory, because folders store one only for files.
  if (mtimeMs !== undefined && item.type === 'file')
    await resource.folder.state.put([{ names: resource.names, item: { ...item, mtimeMs } }], { signal: call.signal })

  return 200
}
