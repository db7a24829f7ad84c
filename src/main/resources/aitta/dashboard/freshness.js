// Marks data that is not current, in the same way in all panels and tiles.

import { attribute, el, text } from './dom.js';
import { clock } from './format.js';

/**
 * @typedef {'stale' | 'unloaded' | 'paused' | 'loading' | 'current'} Freshness
 * @typedef {{freshness: Freshness, at: number}} Source a feed, and the time of its data
 */

/** @type {Record<Freshness, string>} The worst comes first. */
const LABELS = { stale: 'stale', unloaded: 'failed to load', paused: 'paused', loading: 'loading', current: '' };

const ORDER = Object.keys(LABELS);

/**
 * Marks a panel or a tile by the least current of its sources. Its chip says why, and how old the data is.
 *
 * @param {Element} place
 * @param {Source[]} sources
 * @param {{brief?: boolean}} options `brief` leaves out the time
 */
export function markFreshness(place, sources, { brief = false } = {}) {
  const [worst] = sources.toSorted((a, b) => ORDER.indexOf(a.freshness) - ORDER.indexOf(b.freshness) || a.at - b.at);
  const freshness = worst?.freshness ?? 'current';
  const hasTime = !brief && (freshness === 'stale' || freshness === 'paused');
  const chip = place.querySelector('.freshness');
  attribute(place, 'data-freshness', freshness);
  attribute(chip, 'hidden', freshness === 'current');
  text(chip, LABELS[freshness] + (hasTime ? `, as of ${clock(worst?.at)}` : ''));
}

export const freshnessChip = () => el('span', { class: 'state freshness', hidden: true });
