//! Reports of usage.

use super::Image;
use crate::image::{MeteredUsage, TenantState};
use crate::outcome::{Outcome, Reply};
use crate::records::{ForgetUsage, ReportUsage};

impl Image {
    pub(super) fn report_usage(&mut self, command: &ReportUsage) -> Outcome {
        self.tables.change_metered(|usage| {
            for row in &command.rows {
                // The hours of a deleted tenant are its last bill. Its totals would pass to the next
                // tenant of that name.
                let is_deleted = self.topology.tenant_state(&row.tenant) == TenantState::Deleted;
                if row.hour > MeteredUsage::TOTALS
                    || row.hour == MeteredUsage::TOTALS && !is_deleted
                {
                    usage.merge(row);
                }
            }
            usage.trim(MeteredUsage::ROWS_MAX);
        });
        Ok(Reply::Done)
    }

    pub(super) fn forget_usage(&mut self, command: &ForgetUsage) -> Outcome {
        self.tables.change_metered(|usage| usage.forget(command.hour, command.sum));
        Ok(Reply::Done)
    }
}
