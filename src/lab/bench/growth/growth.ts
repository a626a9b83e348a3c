// `bench growth`: how costs change with the amount of stored data. Each scenario ("row") runs in new processes at 1, 10
// and 100 times a base size. The report shows the results side by side, with the ratio of the last to the first.
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../../base/platform.ts'
import { formatSize } from '../../../core/units.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { machine } from '../report.ts'
import { measureAdd } from './add-paths.ts'
import { measureDeepPath, measureNewFile } from './arrivals.ts'
import { measureEdit } from './edit.ts'
import { measureLocked } from './locked.ts'
import { measureCollection, measureStart } from './one-peer.ts'
import type { Measurement, RowOptions } from './rows.ts'

const rows = {
  edit: measureEdit,
  start: measureStart,
  gc: measureCollection,
  add: measureAdd,
  file: measureNewFile,
  deep: measureDeepPath,
  locked: measureLocked,
}
type Row = keyof typeof rows
const allScales = [1, 10, 100]

export interface GrowthOptions
  extends Pick<RowOptions, 'directory' | 'edits' | 'conflicts' | 'isPrivate' | 'signal' | 'say'> {
  /** The number of files at scale 100. */
  files: number
  /** The total size of the files at scale 100. */
  sizeBytes: number
  /** The scenarios to run. Default: all. */
  rows?: string[] | undefined
  /** The scales to run. Default: all. */
  scales?: number[] | undefined
}

export interface GrowthResult {
  bench: 'growth'
  machine: string
  sizes: { scale: number; files: number; bytes: number }[]
  conflicts: number
  figures: {
    what: string
    unit: Measurement['unit']
    /** One value for each entry of `sizes`. */
    values: number[]
    /** The last of `values` divided by the first. Null if there is only one value, or if the first is 0. */
    ratio: number | null
    /** Per size, the value at each machine, starting with the machine that edits. */
    machines?: number[][]
  }[]
}

/** Throws REQUEST_INVALID for invalid options, and on systems other than Linux. */
export async function benchGrowth(options: GrowthOptions): Promise<GrowthResult> {
  const { chosenRows, sizes, fileBytes } = plan(options)

  const measurementsByName = new Map<string, Measurement[]>()
  for (const row of chosenRows) {
    for (const { scale, files } of sizes) {
      const directory = join(options.directory, `${row}-${scale}`)
      const say = (sentence: string) => options.say(`${row} at ${scale}x: ${sentence}`)
      await mkdir(directory)

      const measurements = await rows[row]({ ...options, directory, scale, files, fileBytes, say })
      for (const measurement of measurements) {
        const { what, value, unit } = measurement
        measurementsByName.set(what, [...(measurementsByName.get(what) ?? []), measurement])
        say(`${what}: ${formatValue(value)} ${unit}`.trimEnd())
      }

      // Allow retries, because the processes have just been killed and may still be writing to the directory.
      await rm(directory, { recursive: true, force: true, maxRetries: 5 })
    }
  }

  const figures = [...measurementsByName].map(([what, bySize]) => figureOf(what, bySize))
  return { bench: 'growth', machine: machine(), sizes, conflicts: options.conflicts, figures }
}

function figureOf(what: string, bySize: Measurement[]): GrowthResult['figures'][number] {
  const first = bySize[0]!
  const values = bySize.map(({ value }) => value)
  const hasRatio = values.length > 1 && first.value > 0
  const ratio = hasRatio ? values.at(-1)! / first.value : null

  const figure = { what, unit: first.unit, values, ratio }
  if (!first.machines) return figure
  return { ...figure, machines: bySize.map(({ machines }) => machines!) }
}

function plan({ files, sizeBytes, rows: requestedRows = Object.keys(rows), scales = allScales }: GrowthOptions) {
  const refuse = (why: string) => new NodeError('REQUEST_INVALID', why)
  if (!platform.hasLinuxCalls) throw refuse('bench growth needs Linux, which counts the bytes that a process reads')

  const unknown = requestedRows.find((row) => !Object.hasOwn(rows, row))
  if (unknown !== undefined)
    throw refuse(`unknown scenario '${unknown}' in --rows; choose from ${Object.keys(rows).join(', ')}`)
  if (!scales.every((scale) => allScales.includes(scale)))
    throw refuse(`unsupported value in --scales; choose from ${allScales.join(', ')}`)

  const fileBytes = Math.floor(sizeBytes / files)
  if (fileBytes < 16 || fileBytes > 1 << 30) throw refuse('--size divided by --files must be from 16 bytes to 1GiB')

  const sizes: GrowthResult['sizes'] = []
  for (const scale of allScales) {
    if (!scales.includes(scale)) continue
    const fileCount = Math.ceil((files * scale) / 100)
    sizes.push({ scale, files: fileCount, bytes: fileCount * fileBytes })
  }
  return { chosenRows: [...new Set(requestedRows)] as Row[], sizes, fileBytes }
}

/** Formats a table with one column per size. A figure for several machines is followed by its per-machine values. */
export function growthLines({ machine, sizes, figures }: GrowthResult): string[] {
  const table = [
    ['', ...sizes.map(({ scale }) => `${scale}x`), 'ratio'],
    ['files', ...sizes.map(({ files }) => `${files}`), ''],
    ['size', ...sizes.map(({ bytes }) => formatSize(bytes)), ''],
  ]
  for (const { what, unit, values, ratio, machines } of figures) {
    const label = unit ? `${what} (${unit})` : what
    table.push([label, ...values.map(formatValue), ratio?.toFixed(2) ?? '-'])
    if (!machines) continue

    const cells = machines.map((machineValues) => machineValues.map(formatValue).join('/'))
    table.push(['  by machine', ...cells, ''])
  }

  return [`bench growth: ${machine}`, ...aligned(table)]
}

/** Aligns the first column to the left, and the others to the right. */
function aligned(table: string[][]): string[] {
  const widthOf = (column: number): number => Math.max(...table.map((cells) => cells[column]!.length))
  const pad = (cell: string, column: number): string =>
    column === 0 ? cell.padEnd(widthOf(column)) : cell.padStart(widthOf(column))
  return table.map((cells) => cells.map(pad).join('  ').trimEnd())
}

function formatValue(value: number): string {
  if (value >= 100) return `${Math.round(value)}`

  const digits = value >= 10 ? 3 : 2
  return `${Number(value.toPrecision(digits))}`
}
