// @ts-check
// A new start for SKUs that still have a waitlist, whose buyers would be served ahead of all others.
import {awaitChoice, confirmOtherFindings, joinCodes, openingNotice, waitlistObjectionOf} from './opening.js';
import {ask} from './ui.js';

/** @typedef {import('./opening.js').Check} Check */

/**
 * askWhetherToClear returns whether the user wants to continue with “Next drop”, which can clear the waitlists.
 * @param {Check} check
 * @returns {Promise<boolean>}
 */
export function askWhetherToClear({old_waitlist: warning = ''}) {
  return awaitChoice((resolve) => ask({
    title: 'Serve the old waitlist first?',
    text: 'To clear the waitlists instead, prepare the next drop.',
    fields: [openingNotice(warning)],
    send: 'Prepare next drop',
    done: () => resolve(true),
    alternative: {label: 'Serve the waitlist first', choose: () => resolve(false)},
  }));
}

// confirmApartFromWaitlist is confirmCheck for a user who has decided about the waitlists. The audit log records every allowed
// objection, so the result has that about a waitlist only if the check does.
export async function confirmApartFromWaitlist(/** @type {Check} */ check) {
  return joinCodes(waitlistObjectionOf(check)?.code, await confirmOtherFindings(check));
}
