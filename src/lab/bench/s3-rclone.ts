// The measurements of `bench s3` that use `rclone copy` as the client. Their times include rclone's hashing of each
// file and its check of each upload.
import { randomBytes } from 'node:crypto'
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { formatSize } from '../../core/units.ts'
import { run, secondsOf } from './others/program.ts'
import type { BenchOptions, Figure } from './report.ts'
import { benchRegion, type S3Endpoint } from './s3-client.ts'
import { benchBucket } from './s3-clusters.ts'

export type Measured = Pick<Figure, 'what' | 'unit'> & { value: number }

const smallFiles = 300
const smallBytes = 4_096

export async function measureRclone(
  { address, id, secret }: S3Endpoint,
  { directory, sizeBytes, signal }: BenchOptions,
): Promise<Measured[]> {
  await using place = await mkdtempDisposable(join(directory, 'rclone-'))
  const env = {
    PATH: process.env.PATH,
    AWS_EC2_METADATA_DISABLED: 'true',
    RCLONE_CONFIG: join(place.path, 'rclone.conf'),
    RCLONE_S3_PROVIDER: 'Other',
    RCLONE_S3_REGION: benchRegion,
    RCLONE_S3_ENDPOINT: address,
    RCLONE_S3_ACCESS_KEY_ID: id,
    RCLONE_S3_SECRET_ACCESS_KEY: secret,
    RCLONE_S3_NO_CHECK_BUCKET: 'true',
  }

  const remote = (name: string): string => `:s3:${benchBucket}/rclone/${name}`
  const copy = (...args: string[]): Promise<number> =>
    secondsOf(() => run('rclone', ['copy', ...args], { env, signal }))

  const upload = async (name: string, files: number, bytes: number, transfers: number): Promise<number> => {
    await mkdir(join(place.path, name))
    for (let index = 0; index < files; index++) await writeFile(join(place.path, name, `${index}`), randomBytes(bytes))
    return await copy(join(place.path, name), remote(name), `--transfers=${transfers}`)
  }
  const smallRate = async (transfers: number): Promise<number> =>
    smallFiles / (await upload(`small-${transfers}`, smallFiles, smallBytes, transfers))

  const size = formatSize(sizeBytes)
  const megabytes = sizeBytes / 1e6
  const serialRate = await smallRate(1)
  const parallelRate = await smallRate(16)
  const putSeconds = await upload('large', 1, sizeBytes, 1)
  const getSeconds = await copy(remote('large'), join(place.path, 'back'))

  return [
    { what: 'rclone: PUT of 4 KiB, one at a time', unit: 'writes/s', value: serialRate },
    { what: 'rclone: PUT of 4 KiB, 16 in flight', unit: 'writes/s', value: parallelRate },
    { what: `rclone: PUT of ${size}`, unit: 'MB/s', value: megabytes / putSeconds },
    { what: `rclone: GET of ${size}`, unit: 'MB/s', value: megabytes / getSeconds },
  ]
}
