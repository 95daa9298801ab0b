/** @import * as api from '../stockade.cjs' */

/**
 * A snapshot counts as complete after this many milliseconds without one of its events. Normally a checkpoint marks the
 * end, but only once the stream has caught up with all shards.
 */
const maxSnapshotPause = 5_000
/** The number of events that a spool compresses together. */
const eventsPerSpoolBlock = 256

/** @type {(event: api.Event) => boolean} */
function isSnapshotEvent({ type }) {
  return type === 'reservation.present' || type === 'sku.present'
}

/** Holds events in memory. It compresses them, because some runtimes have neither files nor much memory. */
class Spool {
  /** @type {Blob[]} */
  #blocks = []
  /** @type {api.Event[]} */
  #newest = []

  /** @param {api.Event} event */
  async add(event) {
    if (this.#newest.push(event) < eventsPerSpoolBlock) return
    const text = new Blob([JSON.stringify(this.#newest)])
    this.#blocks.push(await new Response(text.stream().pipeThrough(new CompressionStream('gzip'))).blob())
    this.#newest = []
  }

  /**
   * Yields the events and removes them.
   *
   * @returns {AsyncGenerator<api.Event>}
   */
  async *replay() {
    for (const block of this.#blocks.splice(0)) {
      yield* await new Response(block.stream().pipeThrough(new DecompressionStream('gzip'))).json()
    }
    yield* this.#newest.splice(0)
  }
}

/**
 * Yields the events of a stream, but downloads a snapshot before it yields the first event. Nodes and proxies close the
 * connection of a slow reader, so the snapshot would otherwise restart every time.
 *
 * @type {(events: AsyncGenerator<api.Event>) => AsyncGenerator<api.Event>}
 */
async function* spoolSnapshot(events) {
  const spool = new Spool()
  let spoolUntil = -Infinity
  try {
    for await (const event of events) {
      if (isSnapshotEvent(event)) spoolUntil = performance.now() + maxSnapshotPause
      else if (!event.type && !event.behind_since) spoolUntil = -Infinity
      if (performance.now() <= spoolUntil) {
        await spool.add(event)
      } else {
        yield* spool.replay()
        yield event
      }
    }
  } catch (error) {
    yield* spool.replay()
    throw error
  }
  yield* spool.replay()
}

module.exports = { isSnapshotEvent, spoolSnapshot }
