// Missed demand, which the sales reports share.

// missedDemand reads the totals of a SKU, a summary or a row of a history. During an upgrade, a node of an earlier
// release may respond, which counts only reservation requests.
export const missedDemand = (totals) => totals.missed_demand ?? totals.refused_gone ?? totals.answers['insufficient-stock'] ?? 0;
