//! The routes of bulk jobs.

use super::endpoint::{delete, get, handler, integer, post, string};
use super::{Route, Section};
use crate::bodies;
use crate::handlers::jobs;

/// Open to every API key: each line is authorized separately.
const JOBS: Section = Section {
    heading: "Jobs",
    area: None,
};

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/jobs",
        endpoints: &[
            get(JOBS, "List the jobs", handler!(jobs::list))
                .gives_json::<bodies::jobs::Jobs>()
                .keyed_by("id"),
            post(
                JOBS,
                "Submit a job with many requests",
                handler!(jobs::create),
            )
            .success(202)
            .takes_upload()
            .gives_json::<bodies::jobs::SubmittedJob>()
            .refusals(&[409])
            .query(&[
                string(
                    "onError",
                    "Whether the job stops at its first failed line (the default) or continues",
                )
                .one_of(&["stop", "continue"]),
                string(
                    "absent",
                    "What to do with users who are not in the CSV file: `stay`, `lock` or `delete`",
                ),
                integer("most", "The maximum number of users to lock or delete; the default is a tenth of all users"),
                string("encoding", "The CSV file's encoding, if it cannot be detected"),
            ]),
        ],
    },
    Route {
        path: "/jobs/{job}",
        endpoints: &[
            get(JOBS, "Read the progress of a job", handler!(jobs::get))
                .gives_json::<bodies::jobs::Job>()
                .refusals(&[404]),
            delete(
                JOBS,
                "Stop a job, or delete one that has ended",
                handler!(jobs::stop),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/jobs/{job}/failures",
        endpoints: &[
            get(JOBS, "List the lines that failed", handler!(jobs::failures))
                .gives_json::<bodies::jobs::JobFailures>()
                .keyed_by("line")
                .refusals(&[404]),
        ],
    },
];
